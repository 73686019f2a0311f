import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { describe, expect, test } from "vitest";

function runOn(node: string, ...args: readonly string[]) {
  const pretend = `Object.defineProperty(process.versions, "node", { value: "${node}" });`;
  const preload = ["--import", `data:text/javascript,${pretend}`];
  return spawnSync(process.execPath, [...preload, ...args], { encoding: "utf8" });
}

const rejectionOf = (node: string): string =>
  `Holdfast does not run on Node ${node}: use Node 26.10 or later.\n`;

describe.each(["bin/holdfast", "bin/broker"])("%s", (launcher) => {
  const printVersionOn = (node: string) => runOn(node, launcher, "--version");

  test.each(["20.19.0", "24.12.0", "26.0.0", "26.9.0"])("rejects Node %s", (node) => {
    expect(printVersionOn(node)).toMatchObject({
      status: 1,
      stdout: "",
      stderr: rejectionOf(node),
    });
  });

  test.each(["26.10.0", "27.0.0"])("accepts Node %s", (node) => {
    expect(printVersionOn(node)).toMatchObject({ status: 0, stderr: "" });
  });
});

test.each(["startCluster", "connectCluster", "observeCluster", "run", "explore", "createBroker"])(
  "%s() rejects Node 26.9 before it reads its arguments",
  (name) => {
    const script = `require("holdfast-kafka").${name}({ invalid: true }).catch((error) => console.log(error.message));`;
    expect(runOn("26.9.0", "-e", script)).toMatchObject({
      status: 0,
      stdout: rejectionOf("26.9.0"),
    });
  },
);

test("holdfast-kafka/test rejects Node 24 when it is imported", () => {
  const script = `import("holdfast-kafka/test").catch((error) => console.log(error.message));`;
  expect(runOn("24.12.0", "-e", script).stdout).toBe(rejectionOf("24.12.0"));
});

test("`engines` has the same min version", () => {
  expect(JSON.parse(readFileSync("package.json", "utf8"))).toMatchObject({
    engines: { node: ">=26.10" },
  });
});
