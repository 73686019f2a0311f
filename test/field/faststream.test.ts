import { setJsonField } from "./support/application.ts";
import { observeDatabase } from "./support/postgres.ts";
import { describeApplication } from "./support/suite.ts";

describeApplication({
  folder: "examples/faststream",
  configFile: "subscriber.json",
  observe: observeDatabase,
  lossy: {
    // The default policy, ack_first, is aiokafka's auto-commit. It also commits the record in the handler.
    harm: "missing",
    needsAdvisedConfig: true,
    apply(file, { name, value }) {
      if (value === "AckPolicy.NACK_ON_ERROR") setJsonField(file, name, "nack_on_error");
      else setJsonField(file, name, value);
    },
  },
});
