import { DEFAULT_KAFKA_VERSION } from "../../../src/kit/targets/kafka/distribution.ts";
import type { Config } from "../../../src/index.ts";

/** The versions of Apache Kafka that the weekly tests cover. Set KV for one of them. */
export const VERSIONS = process.env["KV"]?.split(",") ?? [DEFAULT_KAFKA_VERSION, "3.9.1"];

/** Saves the creation of 300 replicas, and the wait for a new group's other members. */
export const FAST_START: Config = {
  "offsets.topic.num.partitions": 3,
  "transaction.state.log.num.partitions": 3,
  "group.initial.rebalance.delay.ms": 0,
};
