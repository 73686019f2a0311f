import { setJsonField } from "./support/application.ts";
import { startPostgres } from "./support/postgres.ts";
import { describeApplication } from "./support/suite.ts";

describeApplication({
  folder: "examples/faststream",
  configFile: "subscriber.json",
  async observe() {
    const { env, query } = await startPostgres();
    return {
      env,
      read: async (idsIn) => ({
        accepted: await idsIn("orders"),
        arrived: await query("select id from orders"),
      }),
    };
  },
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
