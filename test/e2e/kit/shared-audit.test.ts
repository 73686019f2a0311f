import { globSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { startCluster } from "../../../src/index.ts";
import { send } from "./kafkajs.ts";

test("an audit of one topic does not read the requests of another again", async () => {
  await using cluster = await startCluster({ nodes: 1, topics: { earlier: {}, orders: {} } });
  await send(cluster, "earlier", "an earlier record");
  await send(cluster, "orders", "one teapot");
  expect(await cluster.audit({ topics: ["orders"] })).toMatchObject({ verdict: "passed" });

  // An audit that reads this request finds it corrupt.
  const [path] = globSync(join(cluster.dataDir, "*/*.events"));
  const bytes = readFileSync(path!);
  bytes.write("X", bytes.indexOf("an earlier record"));
  writeFileSync(path!, bytes);

  expect(await cluster.audit({ topics: ["orders"] })).toMatchObject({ verdict: "passed" });
  const { doubts } = await cluster.audit({ topics: ["earlier"] });
  expect(doubts.map(({ reason }) => reason)).toContainEqual(expect.stringContaining("is corrupt"));
});
