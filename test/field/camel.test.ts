import { setProperty } from "./support/application.ts";
import { observeDatabase } from "./support/postgres.ts";
import { describeApplication } from "./support/suite.ts";

describeApplication({
  folder: "test/field/camel",
  configFile: "application.properties",
  observe: observeDatabase,
  lossy: {
    harm: "missing",
    needsAdvisedConfig: true,
    apply: (file, { name, value }) => setProperty(file, `camel.component.kafka.${name}`, value),
  },
});
