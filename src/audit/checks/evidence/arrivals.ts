import type { Decoder } from "../../codecs/decoder.ts";
import type { SinkContentsEvent, SinkGap } from "../../../timeline/run-events.ts";
import { isInvalid } from "../../../timeline/variants.ts";
import type { Deliveries } from "../inputs/deliveries.ts";
import type { FinalSinks, LivenessResult } from "../liveness/liveness.ts";
import { OutputCounter, type SinkOutputs } from "../inputs/outputs.ts";
import { type InputStatus, statusOf } from "../inputs/status.ts";
import { TIMES } from "../common/times.ts";
import type { AuditRequest } from "../results/types.ts";
import { type Absence, explainAbsences } from "./absences.ts";
import type { Evidence } from "./evidence.ts";
import { findHarmed, hasCallsWithoutId } from "./harm.ts";
import { isDoubted } from "../inputs/output-forms.ts";
import type { IdentifiedBatch } from "./identity.ts";
import { locationsOf } from "./id-location.ts";
import { type IdFinder, IdMatcher, isSerial } from "./id-matcher.ts";
import { type IdSearch, type IdHistory, idHistoriesOf } from "./id-histories.ts";
import { InputOrder, type OrderedOutputs } from "./order.ts";

const NO_ID = -1;
const SEVERAL_IDS = -2;
/** Fewer inputs after a sink's last growth may just be the last ones of the run. */
const MIN_INPUTS_PAST_LIMIT = 5;

/** The outputs that the final read has found in a sink, without those of invalid inputs and of ids that are not unique. */
export type SinkArrivals = OrderedOutputs &
  Pick<SinkOutputs, "name" | "topic" | "requiredCount"> &
  Pick<SinkContentsEvent, "offsets">;

/** How long the run has waited for its inputs. That decides which absent inputs are absent for good. */
type Waits = Pick<LivenessResult, "hasRecoveryEnded" | "timedOutInputs" | "unawaitedInputs"> &
  Pick<AuditRequest, "presumedMissing">;

/**
 * Decides, after a run, which inputs have arrived in the sinks and which are absent, from the final reads, the ledger and
 * the final logs.
 */
export class Arrivals implements IdSearch {
  readonly deliveries: Deliveries;
  /** The sinks that could be read. */
  readonly sinks: readonly SinkArrivals[];
  /** The inputs whose outputs are in the sinks, or were there until compaction replaced them. */
  readonly arrived: ReadonlySet<number>;
  /**
   * The inputs that have not arrived, ascending: the required ones, and the ordinary optional ones for which
   * `explainAbsences` has found no reason.
   */
  readonly absent: readonly number[];
  /**
   * The accepted inputs that have a reason not to have arrived. Invalid, aborted and unusual inputs are neither here nor in
   * `absent`.
   */
  readonly absences: ReadonlyMap<number, Absence>;
  /** The reasons why the final read of a sink may be wrong about some input, such as a rotated file or rows from before the run. */
  readonly gaps: { readonly sink: string; readonly gap: SinkGap }[] = [];
  /** The absent inputs that may have arrived unseen in one of `gaps`. */
  readonly uncertain = new Set<number>();
  /** The newest input whose outputs are in the sinks, or -1. */
  readonly newestArrived: number;
  /** Whether an absent input is known to be absent for good: all sinks were read, and the application had its full time. */
  readonly isFinal: boolean;
  /** The inputs whose absence is final even without `isFinal`, because an earlier wait for them has run out. */
  readonly timedOut: ReadonlySet<number>;
  /** The absent inputs for which a run that had failed did not wait. They are undecided, unless a group has skipped them. */
  readonly unawaited: ReadonlySet<number>;
  /** Whether the accepted ids and all sinks were read. */
  readonly areAllRead: boolean;
  /**
   * The inputs whose id was used twice, may have been in a sink before the run, or is there in what may be an error message.
   * An output with such an id does not prove an arrival.
   */
  readonly shared: Set<number>;
  readonly #evidence: Evidence;
  readonly #decoder: Decoder;
  #order: InputOrder | undefined;
  #matcher: IdMatcher | undefined;
  readonly #finders = new Map<string, IdFinder>();
  /** The cache of `beginPass`: for each produced record in ledger order, the input whose id it has, or `NO_ID` or `SEVERAL_IDS`. */
  readonly #ledgerIds: number[] = [];

  constructor(evidence: Evidence, deliveries: Deliveries, decoder: Decoder, waits: Waits) {
    const { ids, sinks } = deliveries;
    this.deliveries = deliveries;
    this.#evidence = evidence;
    this.#decoder = decoder;
    this.shared = new Set(deliveries.reused);
    const found: number[] = [];
    const unfound: number[] = [];
    const isRequired = (input: number): boolean => this.statusOf(input).status === "required";
    for (let input = 0; input < ids.length; input += 1) {
      if (isDelivered(deliveries, input)) found.push(input);
      else if (deliveries.kindOf(input) === "ordinary" || isRequired(input)) unfound.push(input);
    }
    const compacted = this.#findCompacted(evidence, unfound);
    this.arrived = new Set([...found, ...compacted]);
    this.newestArrived = found.at(-1) ?? -1;
    const lacking = unfound.filter((input) => !compacted.has(input));
    const optional = lacking.filter((input) => !isRequired(input));
    this.absences = explainAbsences(evidence, this, optional);
    this.absent = lacking.filter((input) => !this.absences.has(input));
    for (const sink of sinks) this.#addGaps(sink);
    // No guarantee covers what an application makes of an invalid input, such as an error record for each attempt.
    const isComparable = (input: number): boolean =>
      !isInvalid(deliveries.variants.get(input)) && !this.shared.has(input);
    this.sinks = sinks.flatMap((sink) =>
      sink.contents?.error === null
        ? sinkArrivalsOf(sink, onlyOf(sink.contents, isComparable))
        : [],
    );
    this.areAllRead = areAllRead(deliveries);
    const { isReadable } = finalSinksOf(deliveries);
    this.isFinal = isReadable && waits.hasRecoveryEnded;
    this.timedOut = new Set(waits.presumedMissing ?? (isReadable ? waits.timedOutInputs : []));
    const unawaited = new Set(waits.unawaitedInputs);
    this.unawaited = new Set(this.absent.filter((input) => unawaited.has(input)));
  }

  /** Returns the expected sinks that lack an output of an input. */
  sinksLacking(input: number): SinkOutputs[] {
    return this.deliveries.expectedSinks.filter(
      (sink) => sink.finalCount(input) < sink.requiredCount,
    );
  }

  /**
   * Returns an input's status in the sinks that lack it, or in all sinks if none does. It is `required` if any of them
   * requires it.
   */
  statusOf(input: number): InputStatus {
    const lacking = this.sinksLacking(input);
    return (lacking.length > 0 ? lacking : this.deliveries.sinks)
      .map((sink) => statusOf(this.deliveries, input, sink))
      .reduce((strictest, each) => (each.status === "required" ? each : strictest));
  }

  /**
   * Returns the URLs and commands among the expected sinks that have stopped growing while input went on. They may list only
   * their first page. A command with an SQL query has another kind of name.
   */
  sinksAtLimit(): SinkOutputs[] {
    const { expectedSinks, acceptedMs } = this.deliveries;
    const laterMs = acceptedMs.at(-MIN_INPUTS_PAST_LIMIT) ?? 0;
    return expectedSinks.filter(
      ({ name, grownMs }) => /^(?:https?|exec):/.test(name) && grownMs < laterMs,
    );
  }

  /** The search for this run's ids. It is built lazily, because an audit without findings does not need it. */
  get matcher(): IdMatcher {
    return (this.#matcher ??= IdMatcher.of(this.deliveries.ids, this.#decoder));
  }

  /** The order that the inputs must keep. It is built lazily, because it costs a pass over the ledger. */
  get order(): InputOrder {
    return (this.#order ??= new InputOrder(this.#evidence, this.deliveries, this));
  }

  /** Returns the inputs whose ids are in the key, value or headers of a record. */
  idsIn(topic: string, records: IdentifiedBatch, index: number): readonly number[] {
    return this.#finders
      .getOrInsertComputed(topic, () => finderOf(this.deliveries, this.matcher, topic))
      .find(records.fieldsAt(index));
  }

  /**
   * Returns the inputs whose ids are in a line of the application's log. If the ids come from its HTTP responses, short
   * numbers are ignored, because they match by chance.
   */
  idsInLog(line: string): readonly number[] {
    const { ids, source } = this.deliveries;
    const found = this.matcher.find(line);
    return source?.idPointer === undefined ? found : found.filter((input) => !isSerial(ids[input]));
  }

  /**
   * Returns a cached `idsIn` for one read of the ledger, because the search for ids takes most of a read's time. The caller
   * must pass it every record in order.
   */
  beginPass(): Arrivals["idsIn"] {
    let position = -1;
    return (topic, records, index) => {
      position += 1;
      const known = this.#ledgerIds[position] ?? SEVERAL_IDS;
      if (known !== SEVERAL_IDS) return known === NO_ID ? [] : [known];
      const ids = this.idsIn(topic, records, index);
      this.#ledgerIds[position] = ids.length > 1 ? SEVERAL_IDS : (ids[0] ?? NO_ID);
      return ids;
    };
  }

  isSinkTopic(topic: string): boolean {
    return this.deliveries.sinks.some((sink) => sink.topic === topic);
  }

  /**
   * Returns the absent inputs whose outputs were written, and then removed by compaction. A non-transactional write in the
   * ledger proves such an output. A transactional one may have been aborted, so it counts only if the run has read it from
   * the sink, and the cluster has lost no write of that input.
   */
  #findCompacted(evidence: Evidence, absent: readonly number[]): Set<number> {
    const compacted = new Set<string | null>(
      evidence.logs.all.filter((log) => log.isCompacted).map(({ topic }) => topic),
    );
    const found = new Set<number>();
    if (!this.deliveries.sinks.some(({ topic }) => compacted.has(topic))) return found;
    const storedKinds = new Map(
      this.deliveries.sinks
        .filter(({ topic, kinds }) => compacted.has(topic) && kinds.length > 0)
        .map((sink) => [sink, this.#countStoredKinds(sink, absent)]),
    );
    for (const [input, history] of idHistoriesOf(evidence, this, absent)) {
      const countIn = (sink: SinkOutputs): number =>
        compacted.has(sink.topic)
          ? Math.max(
              storedKinds.get(sink)?.get(input) ?? countStored(sink, history),
              isAnyLost(evidence, sink, history) ? sink.finalCount(input) : sink.seenCount(input),
            )
          : sink.finalCount(input);
      if (this.deliveries.isComplete(countIn)) found.add(input);
    }
    return found;
  }

  /**
   * The option `idAt` can name several kinds of output that each input needs in one sink, such as an invoice and a receipt.
   * Returns, for each input, how many of those kinds were written to `sink.topic` outside a transaction, according to the
   * ledger.
   */
  #countStoredKinds(sink: SinkOutputs, inputs: readonly number[]): Map<number, number> {
    const counts = new Map<number, number>();
    for (const idAt of locationsOf(sink.idAt)) {
      const finder = this.matcher.inSink({ topic: sink.topic, idAt });
      const search: IdSearch = {
        beginPass: () => (topic, records, index) =>
          topic === sink.topic ? finder.find(records.fieldsAt(index)) : [],
      };
      for (const [input, history] of idHistoriesOf(this.#evidence, search, inputs))
        counts.set(input, (counts.get(input) ?? 0) + Math.min(1, countStored(sink, history)));
    }
    return counts;
  }

  #addGaps(sink: SinkOutputs): void {
    const { gaps = [] } = sink.contents ?? {};
    for (const gap of gaps) if (gap.kind !== "new-form") this.#addGap(sink, gap);
    const forms = gaps.filter((gap) => gap.kind === "new-form");
    if (forms.length > 0) this.#addForms(sink, forms);
  }

  /** An output in a new form may be an error message. That is harmless if the input has gone to an alternative sink. */
  #addForms(sink: SinkOutputs, forms: readonly Extract<SinkGap, { kind: "new-form" }>[]): void {
    const { deliveries } = this;
    const all = [...deliveries.ids.keys()].filter(
      (input) =>
        deliveries.kindOf(input) === "ordinary" &&
        sink.finalCount(input) >= sink.requiredCount &&
        !deliveries.isComplete((each) => (each === sink ? 0 : each.finalCount(input))),
    );
    const histories = [...idHistoriesOf(this.#evidence, this, all)];
    const harm = findHarmed(this.#evidence, histories, {
      acceptedMs: deliveries.acceptedMs,
      isBlind: hasCallsWithoutId(this.#evidence, histories),
    });
    const doubted = forms.filter((form) => isDoubted(new Set(form.inputs), all, harm));
    const inputs = new Set(all).intersection(new Set(doubted.flatMap((form) => form.inputs)));
    if (doubted[0])
      this.gaps.push({ sink: sink.name, gap: { ...doubted[0], inputs: [...inputs] } });
    for (const input of inputs) this.shared.add(input);
  }

  #addGap(sink: SinkOutputs, gap: SinkGap): void {
    // A row from before the run can make a lost input look arrived, so it is always a doubt. It cannot make an arrived
    // input look absent, so absent inputs stay missing.
    if (gap.kind === "old-rows") {
      this.gaps.push({ sink: sink.name, gap });
      for (const input of gap.inputs) this.shared.add(input);
      return;
    }
    if (gap.kind === "server-stopped") {
      const sinceMs = Math.max(gap.firstMs, this.deliveries.acceptedMs.at(-1) ?? 0);
      if (gap.lastMs - sinceMs >= TIMES.settledResponseMs) return;
    }
    const named = "inputs" in gap ? new Set(gap.inputs) : null;
    const concerned = this.absent.filter(
      (input) =>
        named?.has(input) !== false &&
        (sink.isAlternative || sink.finalCount(input) < sink.requiredCount),
    );
    for (const input of concerned) this.uncertain.add(input);
    if (concerned.length > 0) this.gaps.push({ sink: sink.name, gap });
  }
}

/**
 * Returns the search for ids in a topic's records. A short numeric id counts only in a known field, and the options name
 * none for an intermediate topic. There, the search tries the fields that hold the id in the HTTP response and in the
 * sinks.
 */
export function finderOf(
  { sinks, source, ids }: Deliveries,
  matcher: IdMatcher,
  topic: string,
): IdFinder {
  const sink = sinks.find((each) => each.topic === topic);
  if (sink !== undefined) return matcher.inSink(sink);
  const inResponse = source?.idPointer === "" ? "column:1" : source?.idPointer;
  const locations = [inResponse, ...sinks.map(({ idAt }) => idAt)].flatMap(locationsOf);
  return locations.length > 0 && ids.every(isSerial)
    ? matcher.at(locations, { isTopic: true })
    : matcher.inRecords;
}

/** Returns whether the final reads of the sinks can show that an input is absent. */
export function finalSinksOf(deliveries: Deliveries): FinalSinks {
  const { hasComeThrough } = deliveries;
  return { hasComeThrough, isReadable: hasComeThrough && areAllRead(deliveries) };
}

function areAllRead({ sinks, source, inputError }: Deliveries): boolean {
  const areIdsComplete = source?.isFed === true || inputError === null;
  return areIdsComplete && sinks.every(({ contents }) => contents?.error === null);
}

/** Whether the final read of the sinks has all required outputs of an input. Always false for an aborted or invalid input. */
function isDelivered(deliveries: Deliveries, input: number): boolean {
  const variant = deliveries.variants.get(input);
  return (
    variant !== "aborted" &&
    !isInvalid(variant) &&
    deliveries.isComplete((sink) => sink.finalCount(input))
  );
}

/** Returns the number of different records that a sink's topic has stored outside of a transaction. */
function countStored({ topic }: SinkOutputs, { attempts }: IdHistory): number {
  const stored = attempts.filter(
    ({ send, isMissing }) =>
      send.topic === topic && send.baseOffset >= 0 && !isMissing && send.transactionalId === null,
  );
  return new Set(stored.map(({ identity }) => identity)).size;
}

function isAnyLost({ logs }: Evidence, { topic }: SinkOutputs, { attempts }: IdHistory): boolean {
  return attempts.some(
    ({ send, index, isMissing }) =>
      send.topic === topic &&
      send.baseOffset >= 0 &&
      isMissing &&
      logs.of(send)?.slotAt(send.baseOffset + index) !== "aborted",
  );
}

/**
 * Finds the duplicates in a sink: each output that equals an earlier one of its input, or exceeds the expected number per
 * input (`shape`).
 */
function sinkArrivalsOf(
  { name, topic, shape, requiredCount }: SinkOutputs,
  { inputs, partitions, offsets, digests }: SinkContentsEvent,
): SinkArrivals {
  const counter = new OutputCounter();
  const repeats = new Map<number, number[]>();
  for (const [position, input] of inputs.entries()) {
    const count = counter.add(input, digests[position] ?? 0);
    if (count === 0 || count > (shape ?? Infinity))
      repeats.getOrInsertComputed(input, () => []).push(position);
  }
  return { name, topic, requiredCount, inputs, partitions, offsets, repeats };
}

/** Returns the outputs of some inputs. */
function onlyOf(
  contents: SinkContentsEvent,
  isKept: (input: number) => boolean,
): SinkContentsEvent {
  const keep = (list: readonly number[]) =>
    list.filter((_, position) => isKept(contents.inputs[position] ?? -1));
  return {
    ...contents,
    inputs: keep(contents.inputs),
    partitions: keep(contents.partitions),
    offsets: keep(contents.offsets),
    digests: keep(contents.digests),
  };
}
