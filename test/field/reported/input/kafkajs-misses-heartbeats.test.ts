// https://github.com/tulios/kafkajs/issues/708
import { FILE } from "../../support/outputs.ts";
import { describeInputBug } from "../support/input.ts";

describeInputBug("kafkajs-misses-heartbeats", {
  registry: "npm",
  packages: ["kafkajs@1.12.0"],
  fixedPackages: ["kafkajs@2.2.4"],
  output: { ...FILE, description: { ...FILE.description, topic: ["orders:12"] } },
  harm: "duplicated",
  trigger: {
    partitions: 12,
    observeMs: 55_000,
    // Each batch takes 3 s, and all of them take longer than the session timeout of 30 s.
    async write(topic) {
      for (let partition = 0; partition < 12; partition++) await topic.appendOrders(120, partition);
    },
  },
});
