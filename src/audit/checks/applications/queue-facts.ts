// Adds to the cause of a missing record what its share group (KIP-932) has done with it.
import type { Consumption, LastHops } from "../evidence/last-hops.ts";
import { endOf, isGivenUp } from "../evidence/share-records.ts";
import type { NonDelivery, QueueFacts } from "../results/non-delivery.ts";

/** Returns undefined unless a share group has passed the record. */
export function queueFactsOf(
  { deadLetters }: LastHops,
  source: Consumption | undefined,
): QueueFacts | undefined {
  if (source?.outcome === undefined || source.progress === undefined) return undefined;
  const deliveries = source.progress.records?.deliveriesOf(source.offset) ?? [];
  const [last, previous] = deliveries.toReversed();
  if (last === undefined || !isGivenUp(source.outcome)) return {};
  const topic = last.rules.deadLetterTopic;
  const endedBy = previous && endOf(previous, last);
  return {
    ...(source.outcome === "exhausted" && { limit: { count: last.count, endedBy } }),
    ...(topic !== null && {
      deadLetter: { topic, state: deadLetters.stateOf(topic, source.progress.group, source) },
    }),
  };
}

/** Returns a function that adds `spanMs`. It is the same for all records with equal facts, so that they share a finding. */
export function spanAdderOf(
  all: readonly {
    readonly facts: NonDelivery;
    readonly hop: { source: Consumption | undefined };
  }[],
): (facts: NonDelivery) => NonDelivery {
  const spansMs = new Map<string, number>();
  const keyOf = ({ event, queue }: NonDelivery): string => JSON.stringify([event, queue]);
  for (const { facts, hop } of all) {
    const { fetchesMs = [], commitMs = 0 } = hop.source ?? {};
    if (facts.queue?.limit === undefined) continue;
    const spanMs = Math.ceil(commitMs - (fetchesMs[0] ?? commitMs));
    spansMs.set(keyOf(facts), Math.max(spanMs, spansMs.get(keyOf(facts)) ?? 0));
  }
  return (facts) => {
    const spanMs = spansMs.get(keyOf(facts));
    return spanMs === undefined ? facts : { ...facts, queue: { ...facts.queue, spanMs } };
  };
}
