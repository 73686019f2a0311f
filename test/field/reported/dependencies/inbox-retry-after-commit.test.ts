// https://github.com/JasperFx/wolverine/issues/1708
import { TABLE } from "../../support/outputs.ts";
import { describeReportedBug } from "../support/dependencies.ts";

describeReportedBug("inbox-retry-after-commit", {
  registry: "npm",
  packages: ["kafkajs@2.2.4", "pg@8.23.1"],
  output: TABLE,
});
