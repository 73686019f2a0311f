import { idsInFile, observeLogShipper, setProperty } from "./support/application.ts";
import { describeApplication } from "./support/suite.ts";

describeApplication({
  folder: "test/field/connect-source",
  configFile: "connector.properties",
  observe: observeLogShipper,
  lossy: {
    harm: "missing",
    needsAdvisedConfig: true,
    apply: (file, { name, value }) => setProperty(file, name, value),
  },
});

describeApplication({
  folder: "test/field/connect-sink",
  configFile: "connector.properties",
  observe: (folder) => ({
    read: async (idsIn) => ({
      accepted: await idsIn("orders"),
      arrived: idsInFile(`${folder}/orders.txt`),
    }),
  }),
});
