import { expect, test } from "vitest";
import { findStartAtEnd } from "../../../../../src/audit/checks/trial/starts-at-end.ts";
import { Script } from "../support/script.ts";

/** A client looks up the end offset 2, and then fetches from `fetchOffset`. */
function startOf({ isMember = true, hasCommit = false, fetchOffset = 2, topic = "orders" }) {
  const script = new Script();
  script.connect("reader", "apache-kafka-java");
  script.sendUnique(2);
  if (isMember) script.join();
  if (hasCommit) script.fetchCommitted(2);
  script.lookUpLatest();
  script.sendUnique(1);
  script.fetch(fetchOffset, fetchOffset);
  script.fetch(2, 2);
  return findStartAtEnd(script.events, topic);
}

test("a new group that begins at the end offset gets the fix for its library", () => {
  expect(startOf({})).toEqual({
    clientId: "reader",
    fix: { changes: ["earliest"], library: "java" },
  });
});

test.for([
  ["only measures its lag", { fetchOffset: 1 }],
  ["resumes at a commit that equals the end offset", { hasCommit: true }],
  ["assigns its partitions itself", { isMember: false }],
  ["reads another topic than the feed's", { topic: "payments" }],
] as const)("a consumer that %s is not reported", ([, options]) => {
  expect(startOf(options)).toBeNull();
});
