// A risk is a way to lose records that the audit has seen, and that no fault has tested. It prevents a pass unless the user
// allows it by name (rule `stated-scope`).
import { unknownName } from "../../../base/unknown-name.ts";
import type { Coded, Fix } from "./cause.ts";

/** The codes of the risks. docs/testing/verdict.md defines each. */
export const RISK_CODES = [
  "acks-below-all",
  "single-replica",
  "min-isr-1",
  "unclean-election",
  "kafkajs-skips-partition",
  "faults-without-hit",
  "committed-without-output",
  "server-without-fault",
] as const;

/** `subjects` are its topics, or its server's address. src/audit/report/findings/risks.ts has the words for each code. */
export type CodedRisk = { readonly subjects: readonly string[] } & Coded<{
  "acks-below-all": { acks: readonly number[]; fix: Fix };
  "single-replica": object;
  "min-isr-1": object;
  "unclean-election": object;
  "kafkajs-skips-partition": object;
  "faults-without-hit": { faults: readonly TestFault[] };
  "committed-without-output": { count: number };
  /** `dependency` is the value of `--dependency` that names the server. */
  "server-without-fault": { dependency: string };
}>;

/** A request fault or disk fault that a test has injected itself, and not through a scenario. */
export interface TestFault {
  readonly id: number;
  readonly kind: "request" | "disk";
  readonly rule: object;
  readonly hits: number;
  /** When it was removed, or had its last hit, if it has ended. */
  readonly endMs?: number | undefined;
}

/** Returns a risk if there are faults and none has hit, because the absence of a loss then proves nothing. */
export function findFaultsWithoutHit(faults: readonly TestFault[]): CodedRisk[] {
  if (faults.length === 0 || faults.some(({ hits }) => hits > 0)) return [];
  return [{ code: "faults-without-hit", subjects: [], faults }];
}

/** Returns the entries of the option `allow` that name exactly this risk. */
export function entriesOf({ code, subjects }: CodedRisk): string[] {
  return subjects.length === 0 ? [code] : subjects.map((subject) => `${code}:${subject}`);
}

/** Returns why a text is not an entry of the option `allow`, or undefined if it is one. */
export function problemOfEntry(entry: string): string | undefined {
  const [code] = entry.split(":");
  if (!RISK_CODES.some((each) => each === code)) return unknownName("risk", code, RISK_CODES);
  return entry === `${code}:` ? `expected a topic or an address after "${entry}"` : undefined;
}

/** Applies the option `allow`. Returns the risks that are left, and an entry for each risk and subject that it has allowed. */
export function applyAllow(
  all: readonly CodedRisk[],
  allow: readonly string[] = [],
): { readonly risks: CodedRisk[]; readonly allowed: string[] } {
  // A run sees only IP addresses.
  const given = allow.flatMap((entry) =>
    ["127.0.0.1", "[::1]"].map((host) => entry.replace(/:localhost(?=:\d+$)/, `:${host}`)),
  );
  const allowed = new Set<string>();
  const risks = all.flatMap((risk) => {
    const entries = entriesOf(risk);
    for (const entry of entries)
      if (given.includes(risk.code) || given.includes(entry)) allowed.add(entry);
    if (entries.every((entry) => allowed.has(entry))) return [];
    const subjects = risk.subjects.filter((subject) => !allowed.has(`${risk.code}:${subject}`));
    return { ...risk, subjects };
  });
  return { risks, allowed: [...allowed] };
}
