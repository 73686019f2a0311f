// Decides which inputs were committed before their output, and whether a kill has shown that the application stores them.
import type { Attempt } from "../evidence/histories.ts";
import { type GroupProgress, type Pass, passOf } from "../evidence/consumers.ts";
import type { Evidence } from "../evidence/evidence.ts";
import { type IdSearch, idHistoriesOf } from "../evidence/id-histories.ts";
import { searchFor } from "../evidence/traffic-ids.ts";
import type { LogIndex } from "../evidence/log-index.ts";
import type { RecordedTraffic } from "../../../timeline/source.ts";

/** An input that a sink has lacked in a read that began at `timeMs`. */
export interface Lack {
  readonly input: number;
  readonly timeMs: number;
  /** Set if a consumer was killed then, and the input has arrived since. It tells whether that consumer has sent `pass`. */
  readonly wasKilledOn?: (progress: GroupProgress, pass: Pass) => boolean;
}

/** The early commits of a run or a traffic. */
export interface EarlyInputs {
  /** By topic, the number of inputs that a group had committed past while they had no output. */
  readonly counts: ReadonlyMap<string, number>;
  /** The topics of which such an input has outlived a kill of its consumer. */
  readonly survived: ReadonlySet<string>;
  /** Whether the sinks are topics, which a transaction can include. */
  readonly areSinksTopics: boolean;
}

type Sinks = readonly { readonly topic: string | null; readonly requiredCount: number }[];

export function findEarlyInputs(
  evidence: Evidence,
  search: IdSearch,
  lacks: readonly Lack[],
  sinks: Sinks,
): EarlyInputs {
  const { logs, consumers, transactions } = evidence;
  const [counts, survived] = [new Map<string, number>(), new Set<string>()];
  const progress = new Map<LogIndex | undefined, GroupProgress[]>(
    logs.all.map((log) => [log, consumers.progressOn(log, transactions)]),
  );
  const byInput = Map.groupBy(lacks, ({ input }) => input);
  const commitsPast = ({ send, index }: Attempt, timeMs: number) =>
    (progress.get(logs.of(send)) ?? []).flatMap((group) => {
      const pass = passOf(group, send.baseOffset + index);
      return pass !== undefined && pass.timeMs <= timeMs ? { group, pass } : [];
    });
  for (const [input, { attempts }] of idHistoriesOf(evidence, search, [...byInput.keys()])) {
    const [first, ...later] = attempts.filter(({ send }) => send.baseOffset >= 0);
    const log = first && logs.of(first.send);
    if (first === undefined || log === undefined) continue;
    for (const { timeMs, wasKilledOn } of byInput.get(input) ?? []) {
      // Another record in the input's own topic counts only until it is committed too.
      const written = later
        .filter((each) => each.send.resultMs <= timeMs)
        .filter((each) => each.send.topic !== log.topic || commitsPast(each, timeMs).length === 0)
        .flatMap(({ send }) => logs.of(send) ?? []);
      const commits = isOutput(evidence, written, sinks) ? [] : commitsPast(first, timeMs);
      if (commits.some(({ group, pass }) => wasKilledOn?.(group, pass))) survived.add(log.topic);
      if (commits.length > 0 && !wasKilledOn)
        counts.set(log.topic, counts.getOrInsert(log.topic, 0) + 1);
    }
  }
  return { counts, survived, areSinksTopics: sinks.every(({ topic }) => topic !== null) };
}

/** A write is an output if it has gone to the sinks, or to another topic that a client reads, as in the first stage of a pipeline. */
function isOutput({ consumers }: Evidence, written: readonly LogIndex[], sinks: Sinks): boolean {
  const countIn = (topic: string | null) => written.filter((log) => log.topic === topic).length;
  const isPassedOn = (log: LogIndex): boolean =>
    sinks.every(({ topic }) => topic !== log.topic) && consumers.readersOf(log).length > 0;
  return (
    written.some(isPassedOn) || sinks.every((sink) => countIn(sink.topic) >= sink.requiredCount)
  );
}

/** Applies `findEarlyInputs` to what a traffic has reported. */
export function earlyInputsOf(
  evidence: Evidence,
  { lacks = [], sinkTopic, rowCount = 1 }: RecordedTraffic,
): EarlyInputs {
  const ids = [...new Set(lacks.flatMap((each) => each.ids))];
  const inputs = new Map(ids.map((id, input) => [id, input]));
  const numbered = lacks.flatMap(({ ids: lacking, timeMs, killedOn }) =>
    lacking.map((id): Lack => ({
      input: inputs.get(id) ?? -1,
      timeMs,
      ...(killedOn && { wasKilledOn: killTestOf(killedOn, timeMs) }),
    })),
  );
  return findEarlyInputs(evidence, searchFor(ids), numbered, [
    { topic: sinkTopic, requiredCount: rowCount },
  ]);
}

/** The members of a share group read the same partitions, so one that acknowledges after the kill was not its victim. */
function killTestOf(
  partitions: readonly string[],
  killMs: number,
): NonNullable<Lack["wasKilledOn"]> {
  return ({ log, records, commits }, { memberId }) =>
    partitions.includes(`${log.topic}-${log.partition}`) &&
    !(records && commits.some((each) => each.memberId === memberId && each.timeMs > killMs));
}
