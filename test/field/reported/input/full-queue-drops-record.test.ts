// https://github.com/confluentinc/confluent-kafka-python/issues/235
import { TOPIC } from "../../support/outputs.ts";
import { describeInputBug } from "../support/input.ts";

describeInputBug("full-queue-drops-record", {
  registry: "pypi",
  packages: ["confluent-kafka==2.16.1"],
  output: TOPIC,
  harm: "missing",
  trigger: {
    partitions: 1,
    observeMs: 60_000,
    write: (topic) => topic.appendOrders(250_000),
  },
});
