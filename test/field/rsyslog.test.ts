import { readFileSync, writeFileSync } from "node:fs";
import { observeLogShipper } from "./support/application.ts";
import { describeApplication } from "./support/suite.ts";

describeApplication({
  folder: "examples/rsyslog",
  configFile: "rsyslog.conf",
  observe: observeLogShipper,
  lossy: {
    harm: "missing",
    // rsyslog discards the lines before librdkafka sees them.
    needsAdvisedConfig: false,
    apply(file, { name, value }) {
      const text = readFileSync(file, "utf8");
      const parameter = `confParam=["${name}=${value}"`;
      const edited = text.includes("confParam=[")
        ? text.replace("confParam=[", `${parameter}, `)
        : text.replace('type="omkafka"', `$& ${parameter}]`);
      writeFileSync(file, edited);
    },
  },
});
