import { setProperty } from "./support/application.ts";
import { observeDatabase } from "./support/postgres.ts";
import { describeApplication } from "./support/suite.ts";

describeApplication({
  folder: "test/field/spring-jdbc",
  configFile: "application.properties",
  observe: observeDatabase,
  lossy: {
    // The error handler is a bean, so no config repairs it.
    harm: "missing",
    needsAdvisedConfig: false,
    apply(file, { scope, name, value }) {
      setProperty(file, `spring.kafka.${scope}.properties.${name}`, value);
    },
  },
});
