import { setJsonField } from "./support/application.ts";
import { observeRedis } from "./support/redis.ts";
import { describeApplication } from "./support/suite.ts";

describeApplication({
  folder: "test/field/celery",
  configFile: "config.json",
  observe: observeRedis,
  lossy: {
    // By default, Celery acknowledges a task before it runs.
    harm: "missing",
    needsAdvisedConfig: true,
    // The values are Python literals, such as True.
    apply: (file, { name, value }) => setJsonField(file, name, JSON.parse(value.toLowerCase())),
  },
});
