import { KAFKA_JARS } from "../../../src/kit/targets/kafka/jars.generated.ts";
import type { Config } from "../../../src/index.ts";

/** The versions of Apache Kafka that the weekly tests cover. Set KV for one of them. */
export const VERSIONS = process.env["KV"]?.split(",") ?? Object.keys(KAFKA_JARS);

/** Saves the creation of 300 replicas, and the wait for a new group's other members. */
export const FAST_START: Config = {
  "offsets.topic.num.partitions": 3,
  "transaction.state.log.num.partitions": 3,
  "group.initial.rebalance.delay.ms": 0,
};
