import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import {
  DATA_RULES,
  GROUP_RULES,
  RULES,
  TRANSACTION_RULES,
} from "../../../src/sim/runtime/check-result.ts";

const REPLICATION_INVARIANTS = [
  "replica-log-matching",
  "committed-never-lost",
  "committed-on-all-isr",
  "strong-isr",
  "weak-isr",
  "leader-in-isr",
  "high-watermark-covers-pending-isr",
  "high-watermark-monotonic",
  "one-leader-per-epoch",
  "same-epoch-progress",
  "no-committed-truncation",
  "isr-join-caught-up",
  "partition-epoch-increases",
  "follower-high-watermark-bounded",
  "high-watermark-needs-min-isr",
  "elr-has-committed",
  "no-deposed-leader-ack",
  "unclean-election-opt-in",
  "no-consumer-rewind",
  "reassignment-keeps-replicas",
];

test("every replication invariant has a check", () => {
  expect(Object.keys({ ...RULES, ...DATA_RULES })).toEqual(
    expect.arrayContaining(REPLICATION_INVARIANTS),
  );
});

test.each([
  ["Transactions", TRANSACTION_RULES],
  ["KIP-848 groups", GROUP_RULES],
])("%s: the documented invariants are exactly those that have a check", (title, rules) => {
  const page = readFileSync("docs/internals/durability-rules.md", "utf8");
  const section = page.split("\n### ").find((text) => text.startsWith(`${title}\n`))!;
  const names = [...section.matchAll(/^\| `(.+?)` \|/gm)].map(([, name]) => name);
  expect(names).toEqual(Object.keys(rules));
});
