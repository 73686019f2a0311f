// The errors and the advice that each broken application of examples/pitfalls must get.
import { expect } from "vitest";
import type { AuditReport, FindingKind } from "../../src/index.ts";

interface Expectation {
  /** The kinds of all errors. The first one has the advice. */
  readonly kinds: readonly [FindingKind, ...FindingKind[]];
  /** A kind of error that depends on timing. */
  readonly optionalKind?: FindingKind;
  /** The advice: a config as `name=value` in the client's terms, or a pattern for its text if the code must change. */
  readonly fix: string | RegExp;
}

/** The slowest come first, so that the concurrent runs end at about the same time. */
const EXPECTATIONS: Readonly<Record<string, Expectation>> = {
  "offset-reset-latest": { kinds: ["missing"], fix: "auto.offset.reset=earliest" },
  "commit-before-processing": { kinds: ["missing"], fix: /commit.* after/i },
  "read-uncommitted": { kinds: ["aborted-read"], fix: "isolation.level=read_committed" },
  "retries-off": { kinds: ["abandoned", "missing"], fix: "message.send.max.retries=2147483647" },
  "exit-without-flush": { kinds: ["missing"], optionalKind: "abandoned", fix: /flush/i },
  "requests-in-flight": { kinds: ["reordered"], fix: "enable.idempotence=true" },
  "min-isr-1": { kinds: ["lost"], fix: "min.insync.replicas=2" },
  "unclean-election": { kinds: ["lost"], fix: "unclean.leader.election.enable=false" },
  "no-idempotence": { kinds: ["duplicated"], fix: "idempotent=true" },
  "no-fsync": { kinds: ["lost"], fix: "flush.messages=1" },
  "flush-ms": { kinds: ["lost"], fix: "flush.messages=1" },
  "acks-0": { kinds: ["lost"], fix: "acks=-1" },
  "acks-1": { kinds: ["lost"], fix: "acks=-1" },
};
export const PITFALLS = Object.keys(EXPECTATIONS);

/** Expects a report to have the errors of a pitfall and no others, and to advise its fix. */
export function expectPitfall({ findings }: AuditReport, name: string): void {
  const { kinds, optionalKind, fix } = EXPECTATIONS[name]!;
  const errors = findings.filter(
    ({ severity, kind }) => severity === "error" && kind !== optionalKind,
  );
  expect(new Set(errors.map(({ kind }) => kind))).toEqual(new Set(kinds));
  const fixes = errors.filter(({ kind }) => kind === kinds[0]).map((error) => error.fix);
  for (const { text, configs } of fixes) {
    if (fix instanceof RegExp) expect(text).toMatch(fix);
    else expect(configs.map(({ name, value }) => `${name}=${value}`)).toContain(fix);
  }
}
