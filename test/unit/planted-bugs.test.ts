import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { EARLY_ACK } from "../e2e/integration/early-ack.ts";
import { PLANTED_ELECTION_BUGS } from "../model/partition/planted-bugs.ts";
import { FORGET_VOTE, PLANTED_BUGS } from "../model/raft/planted-bugs.ts";
import { PLANTED_AUDIT_BUGS } from "../model/sim/planted-audit-bugs.ts";
import { PLANTED_DATA_BUGS } from "../model/sim/planted-data-bugs.ts";
import { PLANTED_GROUP_BUGS } from "../model/sim/planted-group-bugs.ts";
import { PLANTED_QUORUM_BUGS } from "../model/sim/planted-quorum-bugs.ts";
import { PLANTED_SHARE_BUGS } from "../model/sim/planted-share-bugs.ts";
import { PLANTED_TRANSACTION_BUGS } from "../model/sim/planted-transaction-bugs.ts";

// A planted bug replaces a snippet of source text. This is a unit test, so that a change to that
// text fails `npm test` and not only the nightly run.

test.each([
  ["audit workload", "src", PLANTED_AUDIT_BUGS],
  ["data workload", "src", PLANTED_DATA_BUGS],
  ["groups workload", "src", PLANTED_GROUP_BUGS],
  ["quorum workload", "src", PLANTED_QUORUM_BUGS],
  ["share workload", "src", PLANTED_SHARE_BUGS],
  ["transactions workload", "src", PLANTED_TRANSACTION_BUGS],
  ["kill test", "src", [EARLY_ACK]],
  ["partition model", "src", PLANTED_ELECTION_BUGS],
  ["Raft model", "src/raft/core", [...PLANTED_BUGS, FORGET_VOTE]],
])("%s: the snippet of each planted bug occurs exactly once in its file", (_, directory, bugs) => {
  const outdated = bugs.filter(
    ({ file, from }) => readFileSync(join(directory, file), "utf8").split(from).length !== 2,
  );
  expect(outdated).toEqual([]);
});
