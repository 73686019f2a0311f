import { describe, expect, test } from "vitest";
import { TRICKLE } from "../../src/server/net/trickle.ts";
import { until } from "../support/until.ts";
import { canOpenFiles, MIB, Target } from "./support.ts";

/** Besides the clients'. */
const ATTACKERS = 10_000;
/** Resident memory that an attacker may cost, the sockets' objects included. */
const MAX_BYTES_EACH = 24 * 1024;

// Half of what the broker may open is for connections, so that with no more the node is full.
describe.runIf(canOpenFiles(2 * ATTACKERS))(
  `${ATTACKERS} connections that nobody asked for`,
  () => {
    const target = new Target({ "num.partitions": 4 });

    test.each(["silent", "garbage", "trickle", "known-trickle"])(
      "%s: bounded memory, and a stock client beside them loses nothing",
      async (kind) => {
        const before = target.residentBytes();
        // On a full node only strangers make room.
        const count = kind === "known-trickle" ? ATTACKERS - 100 : ATTACKERS;
        await target.underAttack(kind, count, async () => {
          await target.produceAndConsume(`beside-${kind}`);
          const growth = target.residentBytes() - before;
          console.log(`${kind}: ${(growth / MIB).toFixed(1)} MiB for ${count} connections`);
          expect(growth).toBeLessThan(ATTACKERS * MAX_BYTES_EACH);
          if (kind !== "garbage") expect(await target.connections()).toBeGreaterThan(ATTACKERS / 2);
          if (kind === "trickle")
            await until(() => target.output.includes(TRICKLE), "one is told of");
        });
      },
    );

    test("a flood of refusals is no flood of log lines", () => {
      const perSecond = new Map<string, number>();
      for (const [, second] of target.output.matchAll(/"level":"warn","time":"([^.]+)/g)) {
        perSecond.set(second!, (perSecond.get(second!) ?? 0) + 1);
      }
      expect(perSecond.size).toBeGreaterThan(0);
      expect(Math.max(...perSecond.values())).toBeLessThan(100);
    });
  },
);
