import { expect, test } from "vitest";
import { Script, type SendOptions } from "../support/script.ts";

const IN_TRANSACTION = { isTransactional: true } as const;
const EXACTLY_ONCE = { guarantee: ["exactly-once"] } as const;

/** Writes a record whose abort is acknowledged, and that the final log has as committed. */
function loseAbort(script: Script, options: SendOptions = {}): void {
  script.send(["a"], { ...IN_TRANSACTION, ...options });
  script.endTransaction("aborted", "committed");
}

test.each(["holdfast", "kafka"] as const)(
  "an aborted record that has become readable fails an exactly-once audit of %s",
  async (target) => {
    const script = Object.assign(new Script({ isCompacted: true }), { target });
    script.fault("stop", [3]);
    loseAbort(script);
    script.send(["b"], IN_TRANSACTION);
    script.endTransaction("committed");
    expect(await script.findings()).toEqual(["warning aborted-read orders-0 1 at 0"]);
    expect(await script.audit(EXACTLY_ONCE)).toMatchObject({
      verdict: "failed",
      findings: [
        {
          message: "A read_committed consumer can read 1 aborted record in orders-0.",
          causeCode: "abort-marker-lost",
          fault: { kind: "stop" },
        },
      ],
    });
  },
);

test("finds such a record if its write got no response", async () => {
  const script = new Script();
  loseAbort(script, { result: "no-response", isStored: true });
  expect(await script.findings(EXACTLY_ONCE)).toEqual(["error aborted-read orders-0 1 at 0"]);
});

test("a group that has not fetched such a record has not skipped it", async () => {
  const script = new Script();
  script.join();
  script.send(["first"]);
  script.fetch(0, 0);
  loseAbort(script);
  script.send(["b"]);
  script.fetch(3, 3);
  script.commit(4);
  expect(await script.findings()).toEqual(["warning aborted-read orders-0 1 at 1"]);
});

test("a committed record that compaction has replaced with such a record is lost", async () => {
  const script = new Script({ isCompacted: true });
  script.send([{ key: Buffer.from("a"), value: Buffer.from("committed") }]);
  loseAbort(script);
  script.compactAway(0);
  expect(await script.findings()).toEqual([
    "error lost orders-0 1 at 0",
    "warning aborted-read orders-0 1 at 1",
  ]);
});

test.each<[string, (script: Script) => void]>([
  [
    "a rejected write of an aborted transaction had its sequence number",
    (script) => {
      script.send(["a"], { ...IN_TRANSACTION, sequence: 0, result: "NOT_ENOUGH_REPLICAS" });
      script.endTransaction("aborted");
      script.send(["b"], { ...IN_TRANSACTION, sequence: 0 });
      script.endTransaction("committed");
    },
  ],
  [
    "its retry arrives during a later, aborted transaction",
    (script) => {
      script.send(["a"], { ...IN_TRANSACTION, sequence: 0 });
      script.endTransaction("committed");
      script.send(["a"], { ...IN_TRANSACTION, sequence: 0, ackAt: 0 });
      script.endTransaction("aborted");
    },
  ],
  [
    "the response to its commit was lost, and the next transaction is aborted",
    (script) => {
      script.send(["a"], IN_TRANSACTION);
      script.endTransaction("committed");
      Object.assign(script.events.at(-1)!, { isAcknowledged: false, effectMs: script.nowMs });
      script.endTransaction("aborted");
    },
  ],
  [
    "the response to an earlier abort was delayed past its write",
    (script) => {
      const effectMs = script.nowMs;
      loseAbort(script);
      Object.assign(script.events.at(-1)!, { effectMs });
    },
  ],
  [
    "the ledger may lack its commit",
    (script) => {
      loseAbort(script);
      script.incomplete.push("The ledger is full.");
    },
  ],
])("a committed record is not taken for aborted if %s", async (_name, steps) => {
  const script = new Script();
  steps(script);
  const { findings } = await script.audit();
  expect(findings.map(({ kind }) => kind)).not.toContain("aborted-read");
});
