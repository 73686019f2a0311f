import { setJsonField } from "./support/application.ts";
import { observeRedis } from "./support/redis.ts";
import { describeApplication } from "./support/suite.ts";

describeApplication({
  folder: "test/field/celery",
  configFile: "config.json",
  observe: observeRedis,
  lossy: {
    // By default, Celery acknowledges a task before it runs, and does not retry it.
    harm: "missing",
    needsAdvisedConfig: false,
    apply: (file, { name, value }) => setJsonField(file, name, value),
  },
});
