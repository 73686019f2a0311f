import { APIS } from "../../../../../src/protocol/apis.ts";

/** The APIs whose responses are compared with Kafka's. */
export const RECORDED_APIS = {
  createTopics: APIS.createTopics,
  describeConfigs: APIS.describeConfigs,
  alterConfigs: APIS.alterConfigs,
  incrementalAlterConfigs: APIS.incrementalAlterConfigs,
  listConfigResources: APIS.listConfigResources,
} as const;

export type ApiName = keyof typeof RECORDED_APIS;

/** Kafka's recorded response to one case. */
export interface RecordedResponse {
  readonly name: string;
  /** The decoded response, or null if Kafka closed the connection. */
  readonly response: unknown;
}
