// Chooses the messages of the application that a finding or a doubt quotes.
import type { Arrivals } from "../../checks/evidence/arrivals.ts";
import { readSends } from "../../checks/evidence/sends.ts";
import { summarizeMessage, quotableLinesOf } from "../../checks/processes/output-summary.ts";
import { type LogMessage, type MessageKind, messagesIn } from "../../checks/processes/messages.ts";
import { TIMES } from "../../checks/common/times.ts";
import { programOf } from "../../../timeline/run-events.ts";
import type { AuditSource } from "../../../timeline/source.ts";
import type { Finding, Quote } from "../model/types.ts";

/** The record or the time that quotes are to explain. */
export interface Focus {
  /** A message with this id is quoted whenever it was printed, and one with only other ids never. */
  readonly id?: string | undefined;
  readonly fromMs: number;
  readonly toMs: number;
  /** The times of interest. Messages of equal rank are ordered by their distance to the nearest one. */
  readonly momentsMs: readonly number[];
  /** The last of the ranks that are quoted. */
  readonly lastRank: Rank;
  readonly maxCount: number;
}

/** The order of quotes. `named` messages have the record's id. The others are ranked by their kind. */
const RANKS = [
  "named-error",
  "error",
  "client-error",
  "named",
  "remark",
  "stderr",
  "client-noise",
  "node-warning",
  "routine",
] as const;
type Rank = (typeof RANKS)[number];

const MAX_QUOTES = { usual: 3, notWorking: 8 };
const MAX_QUOTE_LENGTH = 400;
/** The number of different messages whose repetitions are counted for each focus. */
const MAX_CANDIDATES = 50;
/** A shorter record value is not removed from a quote, because it would occur there by chance. */
const MIN_VALUE_LENGTH = 8;

/** The common part of messages that differ only in their numbers. */
interface Pattern {
  readonly kind: MessageKind;
  readonly words: string;
}

/** The best of the messages with one pattern. */
interface Candidate {
  readonly message: LogMessage;
  readonly rank: Rank;
  readonly distanceMs: number;
  readonly count: number;
}

/** Nothing has failed for a record that was only stored late, or repeated after a kill, so the errors of that time are about others. */
function lastRankOf({ kind, causeCode, fault }: Finding): Rank {
  const isLate = /^(committed|dropped)-after-late-write$/.test(causeCode);
  const isRedelivered = kind === "duplicated" && fault?.kind === "application-crash";
  return isLate || isRedelivered ? "named-error" : "node-warning";
}

/** Returns for how long after its trace a message may be about a record. A handler can still fail after an early commit. */
function aftermathMsOf({ kind, causeCode }: Finding): number {
  const isSettled =
    kind === "stalled" || kind === "duplicated" || causeCode.endsWith("-after-error");
  return isSettled ? TIMES.recordingLagMs : TIMES.complaintMs;
}

/** Returns the time in which the traced record of a finding was in flight. */
export function focusOnFinding(finding: Finding, id: string | undefined): Focus {
  const { kind, trace, fault, startMs, endMs } = finding;
  const steps = trace.steps.filter((step) => step.kind !== "fault" && step.kind !== "election");
  const momentsMs = steps.length === 0 ? [startMs] : steps.map(({ timeMs }) => timeMs);
  const isStuck = kind === "stalled" || kind === "blocked";
  const lastMs = Math.max(...momentsMs, isStuck ? endMs : 0);
  const faultEndMs = fault?.endMs ?? 0;
  // The successor of a killed process knows nothing about a record that it has not received.
  const wasKilled = fault?.kind === "application-crash" && faultEndMs >= lastMs;
  return {
    // An error about any record may be the reason why the application is stuck.
    id: kind === "stalled" ? undefined : id,
    fromMs: Math.min(...momentsMs) - (id === undefined ? TIMES.complaintMs : TIMES.recordingLagMs),
    toMs: Math.max(faultEndMs, wasKilled ? 0 : lastMs + aftermathMsOf(finding)),
    momentsMs: kind === "blocked" ? [endMs] : momentsMs,
    lastRank: lastRankOf(finding),
    maxCount: MAX_QUOTES.usual,
  };
}

/** Returns the end of a run. If the application has not worked at all, any of its last lines may say why. */
export function focusOnEnd(endMs: number, hasWorked: boolean): Focus {
  const whole = { fromMs: 0, toMs: Infinity, momentsMs: [endMs] };
  return hasWorked
    ? { ...whole, lastRank: "client-error", maxCount: MAX_QUOTES.usual }
    : { ...whole, lastRank: "routine", maxCount: MAX_QUOTES.notWorking };
}

/** Returns the quotes for each focus, in one pass over the output and one over the ledger. */
export function quotesFor<Key>(
  source: AuditSource,
  arrivals: Arrivals | null,
  focuses: ReadonlyMap<Key, Focus>,
  originMs: number,
): Map<Key, Quote[]> {
  if (focuses.size === 0) return new Map();
  const selections = Array.from(focuses, ([key, focus]) => ({
    key,
    selection: new Selection(focus),
  }));
  for (const message of messagesIn(source.runEvents())) {
    const ids =
      arrivals?.idsInLog(message.lines.join("\n")).map((at) => arrivals.deliveries.ids[at]) ?? [];
    let pattern: Pattern | undefined;
    for (const { selection } of selections)
      if (selection.covers(message, ids))
        selection.offer(message, ids, (pattern ??= patternOf(message)));
  }
  const hideValues = valueHiderOf(
    source,
    selections
      .flatMap(({ selection }) => selection.best())
      .flatMap(({ message }) => quotableLinesOf(message.lines)),
    new Set(arrivals?.deliveries.ids),
  );
  const quoteOf = ({ message: { timeMs, process, lines }, count }: Candidate): Quote => {
    const { text, frame } = summarizeMessage(lines.map(hideValues));
    return { timeMs, originMs, process, text: shorten(text), count, ...(frame && { frame }) };
  };
  return new Map(selections.map(({ key, selection }) => [key, selection.best().map(quoteOf)]));
}

/** The best messages so far for one focus. */
class Selection {
  #candidates = new Map<string, Candidate>();
  readonly #focus: Focus;

  constructor(focus: Focus) {
    this.#focus = focus;
  }

  /** `ids` are the accepted ids in the message. */
  offer(message: LogMessage, ids: readonly (string | undefined)[], { kind, words }: Pattern): void {
    const { id, lastRank, momentsMs } = this.#focus;
    const rank = rankOf(kind, ids.includes(id));
    if (RANKS.indexOf(rank) > RANKS.indexOf(lastRank)) return;
    const distanceMs = Math.min(...momentsMs.map((timeMs) => Math.abs(timeMs - message.timeMs)));
    const shape = `${rank} ${words}`;
    const offered = { message, rank, distanceMs, count: 0 };
    const known = this.#candidates.get(shape) ?? offered;
    const better = byRelevance(offered, known) < 0 ? offered : known;
    this.#candidates.set(shape, { ...better, count: known.count + 1 });
    if (this.#candidates.size < 2 * MAX_CANDIDATES) return;
    const sorted = [...this.#candidates].sort(([, a], [, b]) => byRelevance(a, b));
    this.#candidates = new Map(sorted.slice(0, MAX_CANDIDATES));
  }

  /** Returns the messages to quote. A client's noise is quoted only if nothing is better, and Node's warnings only if there is nothing else. */
  best(): Candidate[] {
    const all = [...this.#candidates.values()];
    const own = all.filter(({ rank }) => rank !== "node-warning");
    const best = (own.length > 0 ? own : all)
      .sort(byRelevance)
      .filter(({ rank }, index) => rank !== "client-noise" || index === 0)
      .slice(0, this.#focus.maxCount);
    // The last lines of a failed start make sense only in their order.
    const routine = best.filter(({ rank }) => rank === "routine");
    return [
      ...best.filter(({ rank }) => rank !== "routine"),
      ...routine.sort((a, b) => a.message.timeMs - b.message.timeMs),
    ];
  }

  covers({ timeMs }: LogMessage, ids: readonly (string | undefined)[]): boolean {
    const { id, fromMs, toMs } = this.#focus;
    return id !== undefined && ids.length > 0
      ? ids.includes(id)
      : fromMs <= timeMs && timeMs <= toMs;
  }
}

function patternOf({ process, kind, lines }: LogMessage): Pattern {
  const { text, frame } = summarizeMessage(lines);
  return {
    // A client also logs the exceptions that the application's handler throws.
    kind: frame && kind !== "node-warning" ? "error" : kind,
    words: [programOf(process), frame?.line, text.replaceAll(/\b(?=\w*\d)\w+/g, "0")].join(),
  };
}

function rankOf(kind: MessageKind, hasId: boolean): Rank {
  if (!hasId || kind === "routine" || kind === "node-warning") return kind;
  return kind === "stderr" ? "named" : "named-error";
}

function byRelevance(a: Candidate, b: Candidate): number {
  return RANKS.indexOf(a.rank) - RANKS.indexOf(b.rank) || a.distanceMs - b.distanceMs;
}

/** Leaves out the middle, because the end of an error has its cause. */
function shorten(text: string): string {
  const half = MAX_QUOTE_LENGTH / 2;
  return text.length > MAX_QUOTE_LENGTH ? `${text.slice(0, half)}…${text.slice(1 - half)}` : text;
}

/** A report may be shared. Returns a function that removes the record values from these lines, except for bare ids. */
function valueHiderOf(
  source: AuditSource,
  lines: readonly string[],
  ids: ReadonlySet<string>,
): (line: string) => string {
  const hidden = new Map(lines.map((line) => [line, line]));
  // The lines by each piece of text in which a value could end.
  const byEnding = new Map<string, Set<string>>();
  for (const line of hidden.keys()) {
    for (let end = MIN_VALUE_LENGTH; end <= line.length; end += 1)
      byEnding
        .getOrInsertComputed(line.slice(end - MIN_VALUE_LENGTH, end), () => new Set())
        .add(line);
  }
  const hide = (value: string): void => {
    for (const line of byEnding.get(value.slice(-MIN_VALUE_LENGTH)) ?? [])
      hidden.set(line, hidden.get(line)?.replaceAll(value, "[record value]") ?? "");
  };
  if (byEnding.size > 0) {
    readSends(source, (_, records) => {
      for (const index of records.identities.keys()) {
        const value = records.fieldsAt(index)[1]?.toString().trim() ?? "";
        if (ids.has(value)) continue;
        hide(value);
        hide(JSON.stringify(value).slice(1, -1));
      }
    });
  }
  return (line) => hidden.get(line) ?? line;
}
