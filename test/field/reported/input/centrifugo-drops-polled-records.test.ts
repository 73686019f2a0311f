// https://github.com/centrifugal/centrifugo/pull/917
import { FILE } from "../../support/outputs.ts";
import { describeInputBug } from "../support/input.ts";

describeInputBug("centrifugo-drops-polled-records", {
  registry: "go",
  packages: ["github.com/twmb/franz-go@v1.18.0"],
  output: FILE,
  harm: "missing",
  trigger: {
    partitions: 1,
    observeMs: 20_000,
    // The worker and its buffer hold nine polls of 100 records.
    write: (topic) => topic.appendOrders(2000),
  },
});
