// https://github.com/ag2ai/faststream/issues/2317
import { FILE } from "../../support/outputs.ts";
import { describeInputBug } from "../support/input.ts";

describeInputBug("faststream-stops-at-snappy", {
  registry: "pypi",
  packages: ["faststream==0.7.8", "aiokafka==0.14.0"],
  fixedPackages: ["faststream==0.7.8", "aiokafka[snappy,lz4,zstd]==0.14.0"],
  output: FILE,
  harm: "missing",
  trigger: {
    partitions: 1,
    observeMs: 10_000,
    async write(topic) {
      await topic.appendOrders(10);
      await topic.appendOrders(100, 0, "-z", "snappy");
      await topic.appendOrders(10);
    },
  },
});
