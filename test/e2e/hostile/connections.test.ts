import { describe, expect, test } from "vitest";
import { SLOWLORIS_REASON } from "../../../src/server/network/slowloris-detector.ts";
import { until } from "../../support/until.ts";
import { canOpenFiles, MIB, Target } from "./support.ts";

/** Besides the clients'. */
const ATTACKERS = 10_000;
/** Resident memory that an attacker may cost, the sockets' objects included. */
const MAX_BYTES_EACH = 24 * 1024;

// Half of what the broker may open is for connections, so that with no more the node is full.
describe.runIf(canOpenFiles(2 * ATTACKERS)).each([
  { kind: "silent", count: ATTACKERS },
  { kind: "garbage", count: ATTACKERS },
  { kind: "trickle", count: ATTACKERS },
  // On a full node only strangers make room.
  { kind: "known-trickle", count: ATTACKERS - 100 },
])("$count connections that nobody asked for: $kind", ({ kind, count }) => {
  // One for each attack: what the one before has left would hide the growth.
  const target = new Target({ "num.partitions": 4 });

  test("bounded memory, and a stock client beside them loses nothing", async () => {
    const before = target.residentBytes();
    await target.underAttack(kind, count, async () => {
      await target.produceAndConsume(`beside-${kind}`);
      const growth = target.residentBytes() - before;
      console.log(`${kind}: ${(growth / MIB).toFixed(1)} MiB for ${count} connections`);
      expect(growth).toBeLessThan(ATTACKERS * MAX_BYTES_EACH);
      if (kind !== "garbage") expect(await target.connections()).toBeGreaterThan(ATTACKERS / 2);
      if (kind === "trickle")
        await until(() => target.output.includes(SLOWLORIS_REASON), "one is told of");
    });
  });

  test("a flood of refusals is no flood of log lines", () => {
    const perSecond = new Map<string, number>();
    for (const [, second] of target.output.matchAll(/"level":"warn","time":"([^.]+)/g)) {
      perSecond.set(second!, (perSecond.get(second!) ?? 0) + 1);
    }
    if (kind === "garbage" || kind === "trickle") expect(perSecond.size).toBeGreaterThan(0);
    expect(Math.max(...perSecond.values())).toBeLessThan(100);
  });
});
