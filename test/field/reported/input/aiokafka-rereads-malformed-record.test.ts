// https://github.com/aio-libs/aiokafka/issues/744
import { FILE } from "../../support/outputs.ts";
import { describeInputBug } from "../support/input.ts";

describeInputBug("aiokafka-rereads-malformed-record", {
  registry: "pypi",
  packages: ["aiokafka[snappy,lz4,zstd]==0.14.0"],
  output: { ...FILE, description: { ...FILE.description, guarantee: ["skips-invalid"] } },
  harm: "missing",
  finding: /blocked/,
  trigger: {
    partitions: 1,
    observeMs: 10_000,
    async write(topic) {
      await topic.appendOrders(10);
      await topic.append("not JSON");
      await topic.appendOrders(10);
    },
  },
});
