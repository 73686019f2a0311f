// The option `known`: an error that matches an entry is still reported, but does not fail the run.
import { errorNamed, isRetriable } from "../../protocol/errors/kafka-error.ts";
import { type KnownEntry, type FindingSignature, SIGNATURE_KEYS } from "../timeline/known-entry.ts";
import { programOf, type RunEvent } from "../timeline/run-events.ts";
import type { EventReader } from "../timeline/writer.ts";
import { type Cause, stallsOf } from "./cause.ts";
import { getOrCreate } from "./evidence/collections.ts";
import { type Fate, isFailure } from "./fate.ts";
import { compareFindings, type TalliedFinding } from "./findings/findings.ts";
import { KNOWN_ENTRY_KINDS, type FindingKind } from "./types.ts";
import type { CodedWarning } from "./warning.ts";

/** Whether harm of one of these kinds may turn out to be known. Only the audit knows its cause. */
export function mayBeKnown(entries: readonly KnownEntry[], ...kinds: FindingKind[]): boolean {
  return kinds.some((kind) => entries.some(({ finding }) => finding === kind));
}

/** Gives the errors of a run their signatures, and compares those with the run's entries. */
export class KnownEntries implements EventReader {
  #entries: readonly KnownEntry[] = [];
  /** The names of the sinks in this job, and in the options, which may have `{job}` and `{port}`. */
  #sinks: readonly string[] = [];
  #givenSinks: readonly string[] = [];
  readonly #programs = new Set<string>();
  /** The programs behind each group, and behind each client of a topic. Many libraries have one default client id. */
  readonly #senders = new Map<string, Set<string>>();
  readonly #steps: { readonly names: readonly string[]; readonly timeMs: number }[] = [];

  read(event: RunEvent): void {
    if (event.kind === "run-begin") {
      this.#entries = event.known ?? [];
      this.#givenSinks = event.givenSinks ?? [];
    } else if (event.kind === "description") this.#sinks = event.sinks.map(({ name }) => name);
    else if (event.kind === "step-begin") this.#steps.push(event);
    else if (event.kind === "process-start" && event.isDriver !== true)
      this.#programs.add(programOf(event.process));
    else if (event.kind === "request") {
      const { groups, topics, clientId } = event.request;
      for (const key of [...groups, ...topics.map(({ topic }) => clientKeyOf(clientId, topic))])
        getOrCreate(this.#senders, key, () => new Set()).add(programOf(event.process));
    }
  }

  /** Returns the findings, of which those that match are now `known`. */
  apply(findings: readonly TalliedFinding[]): TalliedFinding[] {
    return findings.map((finding) => this.#decide(finding)).sort(compareFindings);
  }

  /** Returns a warning for each entry that matches none of the findings that `apply` has returned. */
  warnings(findings: readonly TalliedFinding[]): CodedWarning[] {
    const all = findings.flatMap(({ signatures = [] }) => signatures);
    return this.#entries.flatMap((entry, index) =>
      all.some((signature) => matches(entry, signature))
        ? []
        : { code: "unmatched-known", number: index + 1, entry },
    );
  }

  #decide(finding: TalliedFinding): TalliedFinding {
    if (finding.severity !== "error" || !canBeKnown(finding)) return finding;
    const signatures = this.#signaturesOf(finding);
    const reasons = signatures.map(
      (signature) => this.#entries.find((entry) => matches(entry, signature))?.reason,
    );
    if (reasons.includes(undefined)) return { ...finding, signatures };
    const knownReason = [...new Set(reasons)].join("; ");
    return { ...finding, signatures, severity: "known", knownReason };
  }

  /** Each sink has a signature of its own, so that the entry for one sink hides no loss in another. */
  #signaturesOf(finding: TalliedFinding): FindingSignature[] {
    const { kind, cause, topic, endMs, tally } = finding;
    const { missingFrom = [], sink = topic ?? undefined } = tally.incident;
    const signatures = (missingFrom.length > 0 ? missingFrom : [sink]).map((name) => ({
      finding: kind,
      process: this.#processOf(finding),
      sink: name && withoutTopicPrefix(this.#givenSinks[this.#sinks.indexOf(name)] ?? name),
      cause: cause.code,
      error: errorOf(cause),
      // Two stalls may look the same from outside, and differ only in what has provoked them.
      step: kind === "stalled" ? this.#stepBefore(endMs) : undefined,
    }));
    return hasLostInputInStall(finding)
      ? signatures.flatMap((each) => [each, { ...each, finding: "missing" }])
      : signatures;
  }

  #processOf({ cause, group, clientId, topic }: TalliedFinding): string {
    const involved =
      stallsOf(cause).length > 0
        ? new Set(stallsOf(cause).map(({ process }) => programOf(process)))
        : this.#senders.get(group ?? clientKeyOf(clientId, topic));
    const names = [...this.#programs].filter(
      (name) => this.#programs.size === 1 || involved?.has(name) === true,
    );
    return names.sort().join("+") || "unknown";
  }

  #stepBefore(endMs: number): string {
    return this.#steps.findLast(({ timeMs }) => timeMs < endMs)?.names.join("+") ?? "none";
  }
}

/** If records vanish without a fault, a small loss through another bug gets the same cause, so an entry would hide it. */
function canBeKnown({ kind, cause }: TalliedFinding): boolean {
  const isUnprovokedLoss = kind === "missing" && "ending" in cause && cause.event === "no-fault";
  return KNOWN_ENTRY_KINDS.includes(kind) && !isUnprovokedLoss;
}

/** A stall also counts the input that never arrived after its end. An entry for a delay must not hide that loss. */
function hasLostInputInStall({ cause, sampleIds }: TalliedFinding): boolean {
  return (
    sampleIds !== undefined && stallsOf(cause).some(({ resumedAt }) => resumedAt !== undefined)
  );
}

function matches(entry: KnownEntry, signature: FindingSignature): boolean {
  const wanted = { ...entry, sink: entry.sink && withoutTopicPrefix(entry.sink) };
  return SIGNATURE_KEYS.every((key) => wanted[key] === undefined || wanted[key] === signature[key]);
}

/** Returns the error that an entry must name, because without that key it would match every error. */
function errorOf(cause: Cause): string | undefined {
  // A write that is not idempotent is duplicated after whichever failure the seed gives it.
  if ("between" in cause) return undefined;
  if ("ending" in cause) return errorOfFate(cause);
  if ("variant" in cause) return cause.variant;
  return "error" in cause ? stableNameOf(cause.error) : undefined;
}

function errorOfFate(fate: Fate): string | undefined {
  // Whether a write was in flight at an exit depends on the seed.
  if (fate.ending === "exited") return undefined;
  if (fate.event === "no-response" && fate.api !== undefined) return "retriable";
  return isFailure(fate) || "error" in fate ? stableNameOf(fate.error) : fate.variant;
}

/** The seed and the timing decide which of Kafka's retriable errors a request gets, or whether it gets no response. */
function stableNameOf(error: string | null = null): string {
  if (error === null) return "none";
  return isRetriable(errorNamed(error)) ? "retriable" : error;
}

function clientKeyOf(clientId: string | null, topic: string | null): string {
  return JSON.stringify([clientId, topic]);
}

function withoutTopicPrefix(sink: string): string {
  return sink.replace(/^topic:/, "");
}
