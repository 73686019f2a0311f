// https://github.com/mre/kafka-influxdb/issues/57
import { SERVICE } from "../../support/outputs.ts";
import { describeReportedBug } from "../support/dependencies.ts";

describeReportedBug("kafka-influxdb-clears-buffer", {
  registry: "pypi",
  packages: ["kafka-influxdb==0.9.3", "influxdb==5.3.2", "confluent-kafka==2.16.1"],
  output: SERVICE,
});
