// The numbers of records that share groups have dropped. Kafka's protocol lacks them, so they come from the brokers' metrics.
import { readMetrics } from "../../../client/metrics.ts";
import type { DroppedCounts } from "../../api/types.ts";

const METRIC = "holdfast_share_dropped_records_total";
const SAMPLE = /^\w+\{group="((?:[^"\\]|\\[^])*)",cause="([\w-]+)"\} (\d+)$/gm;
const NONE: DroppedCounts = { atLimit: 0, rejected: 0 };

/** One broker's counts by group id. The empty id stands for the groups that it has no space to count separately. */
export type BrokerDrops = ReadonlyMap<string, DroppedCounts>;

/** Reads the counts of a Holdfast broker. Rejects if it does not respond. */
export async function readDrops(adminUrl: string): Promise<BrokerDrops> {
  return parseDrops(await readMetrics(adminUrl, METRIC));
}

/** Parses the samples of METRIC in the Prometheus text format. */
export function parseDrops(text: string): BrokerDrops {
  const drops = new Map<string, DroppedCounts>();
  for (const [, label = "", cause, count] of text.matchAll(SAMPLE)) {
    const groupId = label.replace(/\\(.)/g, (_, next: string) => (next === "n" ? "\n" : next));
    const field = cause === "rejected" ? "rejected" : "atLimit";
    drops.set(groupId, { ...(drops.get(groupId) ?? NONE), [field]: Number(count) });
  }
  return drops;
}

/** Sums a group's counts over all brokers. Returns null unless each of them has told its count. */
export function droppedOf(
  groupId: string,
  brokers: readonly (BrokerDrops | null)[],
): DroppedCounts | null {
  let sum = NONE;
  for (const drops of brokers) {
    // A group without a sample has dropped nothing only if the count for the empty id is known to be zero.
    const others = drops?.get("");
    const counts = drops?.get(groupId) ?? (others?.atLimit === 0 && others.rejected === 0 && NONE);
    if (counts === false) return null;
    sum = { atLimit: sum.atLimit + counts.atLimit, rejected: sum.rejected + counts.rejected };
  }
  return brokers.length === 0 ? null : sum;
}
