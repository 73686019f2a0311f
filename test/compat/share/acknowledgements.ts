import { expect } from "vitest";
import type { Cluster } from "../../../src/index.ts";
import { createQueue, type Library, produce, untilFinished, Worker } from "./workers.ts";

/** Checks each kind of acknowledgement with one library, and that a later member gets only new records. */
export async function checkAcknowledgements(cluster: Cluster, library: Library): Promise<void> {
  const group = `jobs-${library}`;
  await createQueue(cluster, group);
  await produce(cluster, group, ["accept", "reject", "release-once", "release", "accept"]);
  await using first = new Worker(library, cluster, group);
  await untilFinished(cluster, group, [first]);
  await first.leave();
  expect(first.printed("got").sort()).toEqual([
    ...["0@0 1", "0@1 1", "0@2 1", "0@2 2"],
    ...["0@3 1", "0@3 2", "0@3 3", "0@3 4", "0@3 5", "0@4 1"],
  ]);
  expect(first.printed("done").sort()).toEqual(["0@0", "0@1", "0@2", "0@4"]);

  await produce(cluster, group, ["accept"]);
  await using second = new Worker(library, cluster, group);
  await second.until(() => second.printed("done").length > 0, "the new record is accepted");
  await second.leave();
  expect(second.printed("got")).toEqual(["0@5 1"]);
  expect([...first.errors(), ...second.errors()]).toEqual([]);
}

/** Checks that an audit of the topic has followed each record, and finds the one that was dropped at the limit. */
export async function checkAudit(cluster: Cluster, group: string): Promise<void> {
  const { verdict, doubts } = await cluster.audit({ topics: [group] });
  expect([verdict, doubts.map(({ code }) => code)]).toEqual(["inconclusive", ["dropped-at-limit"]]);
  expect(doubts[0]?.reason).toContain(`1 record of ${group} `);
}
