// https://github.com/tulios/kafkajs/pull/1256
import { FILE } from "../../support/outputs.ts";
import { describeInputBug } from "../support/input.ts";

describeInputBug("kafkajs-rereads-aborted-records", {
  registry: "npm",
  packages: ["kafkajs@1.15.0"],
  fixedPackages: ["kafkajs@2.2.4"],
  output: FILE,
  harm: "missing",
  trigger: {
    partitions: 1,
    observeMs: 10_000,
    async write(topic) {
      await topic.appendOrders(10);
      // A fetch returns at most 1 MiB of a partition, so one has neither a committed record nor the marker.
      await topic.appendAborted(Array.from({ length: 5 }, () => "x".repeat(500_000)));
      await topic.appendOrders(10);
    },
  },
});
