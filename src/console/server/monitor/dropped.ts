// The numbers of records that share groups have dropped. Kafka's protocol lacks them, so they come from the brokers' metrics.
import { once } from "node:events";
import type { IncomingMessage } from "node:http";
import { text as textOf } from "node:stream/consumers";
import type { DroppedCounts } from "../../api/types.ts";

// An `import` of node:http also loads undici, which would delay the cluster's start.
const { get } = process.getBuiltinModule("node:http");

const METRIC = "holdfast_share_dropped_records_total";
const SAMPLE = /^\w+\{group="((?:[^"\\]|\\[^])*)",cause="([\w-]+)"\} (\d+)$/gm;
const TIMEOUT_MS = 2000;
const NONE: DroppedCounts = { atLimit: 0, rejected: 0 };

/** One broker's counts by group id. The empty id stands for the groups that it has no space to count separately. */
export type BrokerDrops = ReadonlyMap<string, DroppedCounts>;

/** Reads the counts of a Holdfast broker. Rejects if it does not respond. */
export async function readDrops(adminUrl: string): Promise<BrokerDrops> {
  const options = { agent: false, signal: AbortSignal.timeout(TIMEOUT_MS) };
  const request = get(`${adminUrl}/metrics?prefix=${METRIC}`, options).on("error", () => undefined);
  // `once` does not know the event's type.
  const [response] = (await once(request, "response")) as [IncomingMessage];
  return parseDrops(await textOf(response));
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
