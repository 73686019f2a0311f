// The option `known`: an error that matches an entry is still reported, but does not fail the run.
import { isDependencyFault } from "../../../faults/model/plan.ts";
import {
  allowsStep,
  FAULT_CLASSES,
  type FaultClass,
  type FindingSignature,
  type KnownEntry,
} from "../../../timeline/known-entry.ts";
import { programOf, type RunEvent } from "../../../timeline/run-events.ts";
import type { RecordedFault } from "../../../timeline/source.ts";
import type { EventReader } from "../../../timeline/writer.ts";
import { stallsOf } from "../results/cause.ts";
import type { FaultCoverage } from "../applications/coverage.ts";
import type { Deliveries } from "../inputs/deliveries.ts";
import {
  compareFindings,
  exitMsOf,
  type TalliedFinding,
  type Tally,
} from "../findings/findings.ts";
import { KNOWN_PRINCIPLES, principleOf, PRINCIPLES } from "./principle.ts";
import type { FindingKind } from "../results/types.ts";
import type { CodedWarning } from "../results/warning.ts";

/** The time from the beginning of a step until that of the next. */
interface Period {
  readonly startMs: number;
  readonly names: readonly string[];
  /** The fault class to use if the timeline has no fault in this period. */
  readonly otherwise: FaultClass;
}

const START: Period = { startMs: -Infinity, names: [], otherwise: "start" };

/** The faults that can interrupt work in flight, each with its name in the `after` list of a `known` entry. */
const INTERRUPTIONS: Readonly<Record<string, FaultClass>> = {
  "application-crash": "sigkill",
  "application-restart": "sigterm",
  "application-freeze": "rebalance",
  "expire-member": "rebalance",
  rebalance: "rebalance",
};

/** The faults with which a step delays an output, so that it is still in flight at the kill or rebalance that follows. */
const HOLDS = new Set(["stall", "drop-request", "drop-response", "blackhole", "dependency-hang"]);

/** The steps whose errors no client retries. An application may give up at those, and survive every other fault of Kafka. */
const REJECTIONS = ["write-rejection", "record-too-large"] as const;

/** Whether a `known` entry could match a finding of one of these kinds. Only the audit has the facts for an exact match. */
export function mayBeKnown(entries: readonly KnownEntry[], ...kinds: FindingKind[]): boolean {
  return Object.entries(PRINCIPLES).some(
    ([name, itsKinds]) =>
      entries.some(({ principle }) => principle === name) &&
      itsKinds.some((kind) => kinds.includes(kind)),
  );
}

/**
 * Applies the option `known`. It gives each error its signatures (the broken principle, process, sink and kind of fault),
 * and marks the error as `known` if an entry matches each of them.
 */
export class KnownEntries implements EventReader {
  readonly #faults: readonly RecordedFault[];
  #entries: readonly KnownEntry[] = [];
  /** The names of the sinks in this job, and in the options, which may have `{job}` and `{port}`. */
  #sinks: readonly string[] = [];
  #givenSinks: readonly string[] = [];
  readonly #programs = new Set<string>();
  /** The programs that use each group, and each pair of client id and topic. A client id alone is often a shared default. */
  readonly #senders = new Map<string, Set<string>>();
  readonly #periods = [START];
  readonly #deliveries: Deliveries;
  /** By input, the first period at whose end it was absent although a later input of its partition had arrived. */
  readonly #overtakenIn = new Map<number, Period>();

  /** `deliveries` must read each event before this does. */
  constructor(faults: readonly RecordedFault[], deliveries: Deliveries) {
    this.#faults = faults;
    this.#deliveries = deliveries;
  }

  read(event: RunEvent): void {
    if (event.kind === "run-begin") {
      this.#entries = event.known ?? [];
      this.#givenSinks = event.givenSinks ?? [];
    } else if (event.kind === "description") this.#sinks = event.sinks.map(({ name }) => name);
    else if (event.kind === "step-begin")
      this.#begin({ startMs: event.timeMs, names: event.names, otherwise: "input" });
    else if (event.kind === "phase" && event.phase === "stopping")
      this.#begin({ startMs: event.timeMs, names: [], otherwise: "sigterm" });
    else if (event.kind === "process-start" && event.isDriver !== true)
      this.#programs.add(programOf(event.process));
    else if (event.kind === "request") {
      const { groups, topics, clientId } = event.request;
      for (const key of [...groups, ...topics.map(({ topic }) => clientKeyOf(clientId, topic))])
        this.#senders.getOrInsertComputed(key, () => new Set()).add(programOf(event.process));
    }
  }

  /**
   * Returns the findings, with the severity `known` for those that match. `likely` has the losses that the failed run did
   * not wait for. An error also gets their signatures if they show the same mistake, so that the entry which the report
   * suggests covers what the next run will find. `byInput` is `Findings.byInput`.
   */
  apply(
    findings: readonly TalliedFinding[],
    likely: readonly TalliedFinding[],
    byInput: ReadonlyMap<number, Tally>,
  ): TalliedFinding[] {
    const expected = likely.flatMap((each) => this.#decide(each, likely, []).signatures ?? []);
    return findings
      .map((finding) => this.#decide(finding, findings, this.#earlierPeriodsOf(finding, byInput)))
      .map((finding) => withSameMistake(finding, expected))
      .sort(compareFindings);
  }

  /**
   * Returns a warning for each entry that matches none of the findings that `apply` has returned. A quick run gets none,
   * because the entry's bug may need a step that it has left out.
   */
  warnings(findings: readonly TalliedFinding[], coverage: FaultCoverage): CodedWarning[] {
    if (coverage.leftOutByQuick !== undefined) return [];
    const all = findings.flatMap(({ signatures = [] }) => signatures);
    return this.#entries.flatMap((entry, index) =>
      all.some((signature) => matches(entry, signature))
        ? []
        : { code: "unmatched-known", number: index + 1, entry },
    );
  }

  #begin(period: Period): void {
    const deliveries = this.#deliveries;
    const ended = this.#periods.at(-1) ?? START;
    for (const input of deliveries.ids.keys()) {
      if (!deliveries.hasArrived(input) && deliveries.isOvertaken(input))
        this.#overtakenIn.getOrInsert(input, ended);
    }
    this.#periods.push(period);
  }

  /**
   * Returns the periods before a finding's own in which the application had already gone past one of its missing records.
   * Such a record was dropped then, or was still in memory at the later fault. The finding's cause is only a guess between
   * the two, so the entries must allow both.
   */
  #earlierPeriodsOf(finding: TalliedFinding, byInput: ReadonlyMap<number, Tally>): Period[] {
    if (finding.kind !== "missing") return [];
    const own = this.#periodsOf(finding);
    const overtaken = [...this.#overtakenIn].filter(
      ([input]) => byInput.get(input) === finding.tally,
    );
    return [...new Set(overtaken.map(([, period]) => period))].filter((period) =>
      own.every(({ startMs }) => period.startMs < startMs),
    );
  }

  #periodsOf(finding: TalliedFinding): Period[] {
    return [...new Set(timesOf(finding).map((timeMs) => this.#periodAt(timeMs)))];
  }

  #decide(
    finding: TalliedFinding,
    all: readonly TalliedFinding[],
    earlier: readonly Period[],
  ): TalliedFinding {
    if (finding.severity !== "error") return finding;
    const periods = this.#periodsOf(finding);
    const kinds = canBeKnown(finding)
      ? new Set([
          ...periods.map((period) => this.#kindsOfFaultIn(period, finding.fault)),
          ...earlier.map((period) => this.#kindsOfFaultIn(period, null)),
        ])
      : [undefined];
    const signatures = this.#breachesOf(lossBehind(finding, all) ?? finding).flatMap((breach) =>
      Array.from(kinds, (after) => ({ ...breach, after })),
    );
    const reasons = signatures.map(
      (signature) => this.#entries.find((entry) => matches(entry, signature))?.reason,
    );
    const signed = { ...finding, signatures, mayPrecedeStep: earlier.length > 0 };
    if (reasons.includes(undefined)) return signed;
    const knownReason = [...new Set(reasons)].join("; ");
    return { ...signed, severity: "known", knownReason };
  }

  /** Each sink has a signature of its own, so that the entry for one sink hides no loss in another. */
  #breachesOf(finding: TalliedFinding): FindingSignature[] {
    const { cause, topic, tally } = finding;
    const { missingFrom = [], sink = topic ?? undefined } = tally.incident;
    const breaches = (missingFrom.length > 0 ? missingFrom : [sink]).map((name) => ({
      principle: principleOf(finding, cause.code),
      process: this.#processOf(finding),
      sink: name && withoutTopicPrefix(this.#givenSinks[this.#sinks.indexOf(name)] ?? name),
    }));
    return hasLostInputInStall(finding)
      ? breaches.flatMap((each) => [each, { ...each, principle: "output-first" }])
      : breaches;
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

  #periodAt(timeMs: number): Period {
    return this.#periods.findLast(({ startMs }) => startMs < timeMs) ?? START;
  }

  /**
   * Returns the kinds of all faults of a step, such as `sigterm+dependency`. Which of them a record meets first is a
   * race, so the finding's own fault only chooses among steps that a plan has played without a pause.
   */
  #kindsOfFaultIn(period: Period, own: TalliedFinding["fault"]): string {
    const faults = this.#faults.filter(
      ({ startMs, scenario }) =>
        this.#periodAt(startMs) === period &&
        (own === null || period.names.length < 2 || scenario === own.scenario),
    );
    const isInterrupted = faults.some(({ kind }) => kind in INTERRUPTIONS);
    const kinds = faults.filter(({ kind }) => !isInterrupted || !HOLDS.has(kind)).map(classOf);
    return FAULT_CLASSES.filter((each) => kinds.includes(each)).join("+") || period.otherwise;
  }
}

/** Adds those of `others` to the signatures of an error that differ from one of them only in the kinds of fault. */
function withSameMistake(finding: TalliedFinding, others: readonly FindingSignature[]) {
  if (finding.severity !== "error") return finding;
  const signatures = [...(finding.signatures ?? [])];
  for (const other of others) {
    const same = signatures.filter(
      ({ principle, process, sink }) =>
        principle === other.principle && process === other.process && sink === other.sink,
    );
    const isNew = other.after !== undefined && same.every(({ after }) => after !== other.after);
    if (same.length > 0 && isNew) signatures.push(other);
  }
  return { ...finding, signatures };
}

function classOf(fault: RecordedFault): FaultClass {
  const rejection = REJECTIONS.find((name) => fault.scenario?.endsWith(name));
  return (
    INTERRUPTIONS[fault.kind] ?? (isDependencyFault(fault) ? "dependency" : (rejection ?? "kafka"))
  );
}

/** Returns a time in each step that has provoked a finding. A stall belongs to the step whose wait has run out. */
export function timesOf({ kind, fault, endMs, tally }: TalliedFinding): readonly number[] {
  const timeMs = kind === "stalled" ? endMs : (fault?.startMs ?? exitMsOf(tally.incident));
  if (timeMs !== undefined) return [timeMs];
  return tally.timesMs.length > 0 ? tally.timesMs : [endMs];
}

/**
 * For a loss that the brokers saw in an intermediate topic, returns the `missing` finding about the same records, if any.
 * Both then get the same process and sinks in their signatures, so that one entry covers them.
 */
function lossBehind(finding: TalliedFinding, all: readonly TalliedFinding[]) {
  if (finding.kind === "missing" || finding.topic === null) return undefined;
  const principle = principleOf(finding, finding.cause.code);
  return all.find(
    (each) =>
      each.sameRecordsAs !== undefined &&
      each.topic === finding.topic &&
      principleOf(each, each.cause.code) === principle,
  );
}

/** Whether an entry may match this finding. A loss without a fault happens in every step, so its entry would hide all others. */
function canBeKnown(finding: TalliedFinding): boolean {
  const { kind, cause } = finding;
  const isUnprovokedLoss =
    kind === "missing" && "ending" in cause && ["no-fault", "replaced"].includes(cause.event);
  return (
    KNOWN_PRINCIPLES.some((each) => each === principleOf(finding, cause.code)) && !isUnprovokedLoss
  );
}

/** Whether a stall has ended, but some of its input never arrived. An entry that allows the stall must not hide that loss. */
function hasLostInputInStall({ cause, sampleIds }: TalliedFinding): boolean {
  return (
    sampleIds !== undefined && stallsOf(cause).some(({ resumedAt }) => resumedAt !== undefined)
  );
}

function matches(
  entry: KnownEntry,
  { principle, process, sink, after }: FindingSignature,
): boolean {
  return (
    entry.principle === principle &&
    (entry.process ?? process) === process &&
    (entry.sink === undefined ||
      [entry.sink].flat().some((name) => withoutTopicPrefix(name) === sink)) &&
    after !== undefined &&
    entry.after.some((item) => allowsStep(item, after))
  );
}

function clientKeyOf(clientId: string | null, topic: string | null): string {
  return JSON.stringify([clientId, topic]);
}

function withoutTopicPrefix(sink: string): string {
  return sink.replace(/^topic:/, "");
}
