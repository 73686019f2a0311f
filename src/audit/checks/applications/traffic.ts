// Explains the count of a test's traffic (`keepSending`). The count becomes the events that a run would have recorded, so that
// the checks of a run say where each id was last seen, and why.
import type { Decoder } from "../../codecs/decoder.ts";
import type { RunEvent, RunFact } from "../../../timeline/run-events.ts";
import type { AuditSource } from "../../../timeline/source.ts";
import { Arrivals } from "../evidence/arrivals.ts";
import type { Evidence } from "../evidence/evidence.ts";
import type { Findings } from "../findings/findings.ts";
import { Deliveries } from "../inputs/deliveries.ts";
import { findHarmed } from "../evidence/harm.ts";
import { idHistoriesOf } from "../evidence/id-histories.ts";
import { searchFor } from "../evidence/traffic-ids.ts";
import { redeliveriesOf } from "../findings/repetition-cause.ts";
import type { AuditRequest, JudgedIds, TrafficCount } from "../results/types.ts";
import { findMissing } from "./missing.ts";
import { findRepeatedArrivals } from "./sink-arrivals.ts";

/** The outputs that stand for each result of the count. Two are required, so that one is a part. */
const DIGESTS = { none: [], some: [1], all: [1, 2] } as const;

/** For the audit of a count, returns the source with an exit of the application for each time that the test has killed it. */
export function withCrashes(source: AuditSource, { trafficCount }: AuditRequest): AuditSource {
  if (trafficCount === undefined) return source;
  const exits = source.faults
    .filter(({ kind }) => kind === "application-crash")
    .map(({ startMs }): RunEvent => ({ kind: "process-exit", process: "", timeMs: startMs }));
  // A copy would freeze the source's getters, which change while it is read.
  return Object.assign(Object.create(source) as AuditSource, { runEvents: () => exits });
}

/** Adds a `missing` finding for each id that the sink lacks, and a `duplicated` one for each that it repeats. */
export function explainTraffic(
  evidence: Evidence,
  { trafficCount: count }: AuditRequest,
  decoder: Decoder,
  findings: Findings,
): Arrivals | null {
  if (count === undefined) return null;
  const deliveries = new Deliveries();
  for (const fact of factsOf(count)) deliveries.read({ timeMs: evidence.source.endMs, ...fact });
  const waits = { hasRecoveryEnded: true, timedOutInputs: [], unawaitedInputs: null };
  // The traffic has done the waiting, also if no id has ever arrived.
  const presumedMissing = [...count.sends.keys()];
  const arrivals = new Arrivals(evidence, deliveries, decoder, { ...waits, presumedMissing });
  const asked = { guarantee: [], failOn: [], failingKinds: [] };
  const run = { stalls: [], lagStalls: [], blocks: [], deliveries, arrivals, ...asked };
  findMissing(evidence, run, findings);
  findRepeatedArrivals(evidence, run, findings);
  return arrivals;
}

/** Tells a traffic which of its ids can show what the rows of its sink should be. */
export function judgeTrafficIds(
  evidence: Evidence,
  { trafficIds }: AuditRequest,
): JudgedIds | undefined {
  if (trafficIds === undefined) return undefined;
  const { ids, hasWritesWithoutId: isBlind } = trafficIds;
  const histories = [...idHistoriesOf(evidence, searchFor(ids), [...ids.keys()])];
  const disturbed = histories.filter(
    ([, history]) =>
      history.attempts.some(({ send }) => send.outcome !== "acknowledged") ||
      new Set(history.attempts.map(({ identity }) => identity)).size < history.copies.length ||
      redeliveriesOf(evidence, history, null).length > 0,
  );
  const harm = findHarmed(evidence, histories, { isBlind });
  return { ...harm, disturbed: disturbed.map(([input]) => input) };
}

function factsOf({ topic, sinkTopic, sends }: TrafficCount): (RunFact & { timeMs?: number })[] {
  const sink = { name: sinkTopic === null ? "the sink" : `topic:${sinkTopic}`, topic: sinkTopic };
  const outputs = sends.flatMap(({ arrived, isDuplicated }, input) =>
    [...DIGESTS[arrived], ...(isDuplicated ? [1] : [])].map((digest) => ({ input, digest })),
  );
  return [
    {
      kind: "description",
      source: { name: topic, topic, isFed: false, hasDriver: false },
      sinks: [{ ...sink, isAlternative: false, outputsPerInput: DIGESTS.all.length }],
    },
    ...sends.map(({ id, timeMs, partition = -1, offset }) => {
      return { kind: "input" as const, id, timeMs, partition, offset };
    }),
    {
      kind: "sink-contents",
      sink: sink.name,
      inputs: outputs.map(({ input }) => input),
      digests: outputs.map(({ digest }) => digest),
      partitions: outputs.map(() => -1),
      offsets: [],
      gaps: [],
      error: null,
    },
  ];
}
