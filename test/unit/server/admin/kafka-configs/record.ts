import { APIS } from "../../../../../src/protocol/apis.ts";

/** The config of the Kafka node that was recorded. */
export const RECORDED_CONFIG = {
  "process.roles": "broker,controller",
  "node.id": "1",
  "controller.quorum.voters": "1@127.0.0.1:29092",
  listeners: "PLAINTEXT://127.0.0.1:19092,CONTROLLER://127.0.0.1:29092",
  "advertised.listeners": "PLAINTEXT://127.0.0.1:19092",
  "inter.broker.listener.name": "PLAINTEXT",
  "controller.listener.names": "CONTROLLER",
  "listener.security.protocol.map": "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT",
  "num.network.threads": "3",
  "num.io.threads": "8",
  "socket.send.buffer.bytes": "102400",
  "socket.receive.buffer.bytes": "102400",
  "log.dirs": "/data/kafka",
  "num.partitions": "1",
  "num.recovery.threads.per.data.dir": "2",
  "log.segment.bytes": "1073741824",
  "log.retention.hours": "168",
  "group.initial.rebalance.delay.ms": "0",
  "offsets.topic.replication.factor": "1",
  "transaction.state.log.replication.factor": "1",
  "transaction.state.log.min.isr": "1",
  "share.coordinator.state.topic.replication.factor": "1",
  "share.coordinator.state.topic.min.isr": "1",
};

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
