import { spawnSync } from "node:child_process";
import { expect, test } from "vitest";
import { startCluster } from "../../../src/index.ts";
import { send } from "../kit/kafkajs.ts";
import { WAIT } from "./support.ts";

test("one audit process stays for the next audit, is replaced if it exits, and ends with the cluster", async () => {
  await using cluster = await startCluster({ nodes: 1, topics: { orders: {} }, ...WAIT });
  const supervisorPid = processes().find(({ pid }) => pid === cluster.node(1).pid)!.parentPid;
  const auditPids = () =>
    processes()
      .filter(({ parentPid, line }) => parentPid === supervisorPid && line.includes("audit.js"))
      .map(({ pid }) => pid);
  const storedCount = async () => (await cluster.audit(WAIT)).totals.stored;
  const isGone = (pid: number) => processes().every((each) => each.pid !== pid);
  const poll = { timeout: WAIT.timeoutMs };

  await send(cluster, "orders", "a");
  expect(await Promise.all([storedCount(), storedCount()])).toEqual([1, 1]);
  await expect.poll(auditPids, poll).toHaveLength(1);
  const kept = auditPids()[0]!;
  await send(cluster, "orders", "b");
  expect(await storedCount()).toBe(2);
  expect(auditPids()).toEqual([kept]);

  process.kill(kept, "SIGKILL");
  await expect.poll(() => isGone(kept), poll).toBe(true);
  expect(await storedCount()).toBe(2);
  const replacement = auditPids()[0]!;
  await cluster.close();
  await expect.poll(() => isGone(replacement), poll).toBe(true);
});

function processes() {
  const { stdout } = spawnSync("ps", ["-Aww", "-o", "pid=,ppid=,args="], { encoding: "utf8" });
  return stdout.split("\n").map((line) => {
    const [pid, parentPid] = line.trim().split(/\s+/).map(Number);
    return { pid: pid!, parentPid: parentPid!, line };
  });
}
