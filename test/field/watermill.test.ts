import { observePipeline, setJsonField } from "./support/application.ts";
import { describeApplication } from "./support/suite.ts";

/** The values of sarama's constants. */
const CONSTANTS: Readonly<Record<string, number>> = {
  "sarama.WaitForAll": -1,
  "sarama.OffsetOldest": -2,
};

describeApplication({
  folder: "test/field/watermill",
  configFile: "sarama.json",
  observe: observePipeline,
  lossy: {
    // Watermill's defaults are acks=1, and the log end for a group without a committed offset.
    harm: "missing",
    needsAdvisedConfig: true,
    apply(file, { name, value }) {
      setJsonField(file, name, CONSTANTS[value] ?? JSON.parse(value));
    },
  },
});
