import { DeadLetters } from "../evidence/dead-letters.ts";
import type { Evidence } from "../evidence/evidence.ts";
import { generalFix } from "../findings/fix.ts";
import type { CodedRisk } from "../results/risk.ts";

/** Returns a risk for each topic of which a share group has given records up at its limit of deliveries, without keeping a copy. */
export function findDroppedAtLimit({
  source,
  logs,
  consumers,
  transactions,
}: Evidence): CodedRisk[] {
  const deadLetters = new DeadLetters(source);
  const counts = new Map<string, number>();
  const groups = logs.all.flatMap((log) => consumers.progressOn(log, transactions));
  for (const { group, log, records } of groups) {
    for (const offset of records?.exhausted() ?? []) {
      const topic = consumers.deliveriesOf(group, log, offset).at(-1)?.rules.deadLetterTopic;
      if (!topic || deadLetters.stateOf(topic, group, { log, offset }) !== "copied")
        counts.set(log.topic, counts.getOrInsert(log.topic, 0) + 1);
    }
  }
  const fix = generalFix("retry-in-place", "dead-letters");
  return Array.from(counts, ([topic, count]) => ({
    code: "dropped-at-limit",
    subjects: [topic],
    count,
    fix,
  }));
}
