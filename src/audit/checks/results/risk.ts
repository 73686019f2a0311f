// A risk is a way to lose records that the audit has seen, and that no fault has tested. It prevents a pass unless the user
// allows it by name (rule `stated-scope`). verdict/risks.ts decides each.
import { unknownName } from "../../../base/unknown-name.ts";
import { validateTopicName } from "../../../protocol/topic-names.ts";
import type { Coded, Fix } from "./cause.ts";

/** The codes of the risks. docs/reference/verdict.md defines each. */
export const RISK_CODES = [
  "acks-below-all",
  "single-replica",
  "min-isr-1",
  "unclean-election",
  "expired-on-arrival",
  "kafkajs-skips-partition",
  "faults-without-hit",
  "committed-without-output",
  "dropped-at-limit",
  "server-without-fault",
] as const;

/** A variable, a host or a socket's path, or a host and its port. */
const SERVER = /^(?:[^\s,:]+|\[[\da-f:.]+\])(?::\d+)?$/i;

/** `subjects` are its topics, or its server. src/audit/report/findings/risks.ts has the words for each code. */
export type CodedRisk = ProducerRisk | OtherRisk;

/** A risk in how a producer writes, or in the config of its topic. It is a warning too, also if the user has chosen it. */
export type ProducerRisk = {
  readonly subjects: readonly string[];
  readonly clientIds: readonly string[];
  readonly fix?: Fix;
} & Coded<{
  "acks-below-all": { acks: readonly number[] };
  "single-replica": object;
  "min-isr-1": object;
  "unclean-election": object;
  /** `timestampMs` is the newest that a record had. */
  "expired-on-arrival": { timestampMs: number };
  "kafkajs-skips-partition": object;
}>;

type OtherRisk = { readonly subjects: readonly string[] } & Coded<{
  "faults-without-hit": { faults: readonly TestFault[] };
  "committed-without-output": { count: number; isQueue?: boolean };
  "dropped-at-limit": { count: number; fix: Fix };
  /** `dependency` is the value of `--dependency` that names the server, and `aliases` are its other names in `allow`. */
  "server-without-fault": {
    address: string;
    dependency: string | undefined;
    aliases: readonly string[];
  };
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

/** Returns the entry of the option `allow` for each subject of a risk. */
export function entriesOf({ code, subjects }: CodedRisk): string[] {
  return subjects.length === 0 ? [code] : subjects.map((subject) => `${code}:${subject}`);
}

/** Returns the entries of the option `allow` that name a risk by another name of its subject. */
export function aliasesOf(risk: CodedRisk): string[] {
  return "aliases" in risk ? risk.aliases.map((alias) => `${risk.code}:${alias}`) : [];
}

/** Returns why a text can match no risk as an entry of the option `allow`, or undefined if it can. */
export function problemOfEntry(entry: string): string | undefined {
  const [code] = entry.split(":");
  if (!RISK_CODES.some((each) => each === code)) return unknownName("risk", code, RISK_CODES);
  if (entry === code) return undefined;
  if (code === "faults-without-hit") return `expected nothing after "${code}"`;
  const subject = entry.slice(`${code}:`.length);
  const [isValid, expected] =
    code === "server-without-fault"
      ? [SERVER.test(subject), "one variable, host, HOST:PORT or socket"]
      : [validateTopicName(subject) === null, "one topic"];
  return isValid ? undefined : `expected ${expected} after "${code}:", but got "${subject}"`;
}
