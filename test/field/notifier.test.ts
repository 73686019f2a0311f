import { setJsonField } from "./support/application.ts";
import { observeHttpService } from "./support/http-service.ts";
import { describeApplication } from "./support/suite.ts";

describeApplication({
  folder: "test/field/notifier",
  configFile: "subscriber.json",
  observe: observeHttpService,
  lossy: {
    // The default policy, ack_first, also commits a record whose handler has raised an exception.
    harm: "missing",
    needsAdvisedConfig: true,
    apply(file, { name, value }) {
      if (value === "AckPolicy.NACK_ON_ERROR") setJsonField(file, name, "nack_on_error");
      else setJsonField(file, name, value);
    },
  },
});
