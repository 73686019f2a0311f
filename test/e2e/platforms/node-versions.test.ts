import { spawnSync } from "node:child_process";
import { describe, expect, test } from "vitest";

describe.each(["bin/holdfast", "bin/broker"])("%s", (launcher) => {
  function printVersionOn(node: string) {
    const pretend = `Object.defineProperty(process.versions, "node", { value: "${node}" });`;
    const args = ["--import", `data:text/javascript,${pretend}`, launcher, "--version"];
    return spawnSync(process.execPath, args, { encoding: "utf8" });
  }

  test.each(["20.19.0", "22.12.0", "24.0.0", "25.9.0"])("rejects Node %s", (node) => {
    expect(printVersionOn(node)).toMatchObject({
      status: 1,
      stdout: "",
      stderr: `Holdfast does not run on Node ${node}: use Node 26 or later.\n`,
    });
  });

  test.each(["26.0.0", "27.0.0"])("accepts Node %s", (node) => {
    expect(printVersionOn(node)).toMatchObject({ status: 0, stderr: "" });
  });
});
