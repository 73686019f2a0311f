import { observePipeline, setProperty } from "./support/application.ts";
import { describeApplication } from "./support/suite.ts";

describeApplication({
  folder: "test/field/streams",
  configFile: "streams.properties",
  observe: observePipeline,
  lossy: {
    harm: "duplicated",
    needsAdvisedConfig: true,
    apply: (file, { name, value }) => setProperty(file, name, value),
  },
});
