import { idsInFile, observeLogShipper, setProperty } from "./support/application.ts";
import { describeApplication } from "./support/suite.ts";

describeApplication({
  name: "connect-source",
  configFile: "worker.properties",
  observe: observeLogShipper,
  lossy: {
    harm: "missing",
    needsAdvisedConfig: true,
    apply(file, { scope, name, value }) {
      setProperty(file, name.startsWith(`${scope}.`) ? name : `${scope}.${name}`, value);
    },
  },
});

describeApplication({
  name: "connect-sink",
  configFile: "worker.properties",
  observe: (folder) => ({
    read: async (idsIn) => ({
      accepted: await idsIn("orders"),
      arrived: idsInFile(`${folder}/orders.txt`),
    }),
  }),
});
