import type { Admin, Kafka } from "kafkajs";
import { afterAll, beforeAll } from "vitest";
import { kafkaClient } from "./kafkajs-log.ts";
import type { SharedBroker } from "./shared-broker.ts";

export interface SharedClient {
  readonly kafka: Kafka;
  /** A connected admin client. */
  readonly admin: Admin;
}

/**
 * Creates one kafkajs client for all tests in the current suite, for setup and for cross-checking
 * the tools under test.
 */
export function sharedClient(broker: SharedBroker): SharedClient {
  let kafka: Kafka;
  let admin: Admin;

  beforeAll(async () => {
    kafka = kafkaClient(broker.bootstrap);
    admin = kafka.admin();
    await admin.connect();
  });

  afterAll(() => admin.disconnect());

  return {
    get kafka() {
      return kafka;
    },
    get admin() {
      return admin;
    },
  };
}
