import { spawnSync } from "node:child_process";
import { expect, test } from "vitest";

/** Runs a script that has the package as `holdfast`, on a Node that `change` has made look like another runtime. */
function runAfter(change: string, script: string) {
  const text = `${change}; const holdfast = await import("holdfast-kafka"); ${script}`;
  return spawnSync(process.execPath, ["--input-type=module", "-e", text], { encoding: "utf8" });
}

test("on Bun, startCluster() says to use Node", () => {
  const script = `await holdfast.startCluster({ nodes: 1 }).catch((error) => console.log(String(error)));`;
  expect(runAfter('process.versions.bun = "1.3.0"', script)).toMatchObject({
    status: 0,
    stdout:
      "ClusterError: Holdfast does not run on Bun: use Node, also for the tests that start a cluster.\n",
  });
});

test("without a global setImmediate, as under Jest with jsdom, a cluster starts and has traffic", () => {
  const script = `
    const cluster = await holdfast.startCluster({ nodes: 1, topics: { orders: {} } });
    await cluster.keepSending("orders", async () => {}).waitForAcks(3);
    await cluster.close();`;
  expect(runAfter("delete globalThis.setImmediate", script)).toMatchObject({
    status: 0,
    stderr: "",
  });
});

test("under the fake timers of node:test, keepSending() says that it needs real ones", () => {
  const script = `
    const cluster = await holdfast.startCluster({ nodes: 1 });
    (await import("node:test")).mock.timers.enable();
    cluster.keepSending("orders", async () => {});`;
  expect(runAfter("", script).stderr).toContain("the traffic needs real timers");
});

test("keepSending() works once the timers are real again, also if they were fake during the import", () => {
  const script = `
    mock.timers.reset();
    const cluster = await holdfast.startCluster({ nodes: 1, topics: { orders: {} } });
    await cluster.keepSending("orders", async () => {}).waitForAcks(3);
    await cluster.close();`;
  const fake = `const { mock } = await import("node:test"); mock.timers.enable({ apis: ["setTimeout"] })`;
  expect(runAfter(fake, script)).toMatchObject({ status: 0 });
});
