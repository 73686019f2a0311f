// https://github.com/adobe/experience-platform-streaming-connect/issues/19
import { SERVICE } from "../../support/outputs.ts";
import { describeReportedBug } from "../support/dependencies.ts";

describeReportedBug("connector-logs-http-error", {
  registry: "pypi",
  packages: ["confluent-kafka==2.16.1"],
  output: SERVICE,
});
