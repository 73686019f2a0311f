import type { TimeSlice } from "../../base/time-slice.ts";
import type { ClientQuotas } from "../quota/client-quotas.ts";
import { labelText, type MetricsText } from "./text.ts";

/** Kafka's quota metrics, as [quota type, name of the usage metric, its help text]. */
const USAGE_METRICS = [
  ["produce", "byte_rate", "Recent bytes per second that count against producer_byte_rate."],
  ["fetch", "byte_rate", "Recent bytes per second that count against consumer_byte_rate."],
  ["request", "request_time", "Recent percentage of time that counts against request_percentage."],
] as const;

/** Writes the usage and the throttle times of the clients that have a quota. */
export async function quotaMetrics(
  text: MetricsText,
  quotas: ClientQuotas,
  nowMs: number,
  slice: TimeSlice,
): Promise<void> {
  for (const [type, usageName, usageHelp] of USAGE_METRICS) {
    const prefix = `kafka_server_${type}_`;
    if (!text.wants(prefix)) continue;
    const rows = quotas[type].activeBuckets().map(({ user, clientId, usage, throttleTimes }) => ({
      labels: labelText({ user, client_id: clientId }),
      rate: usage.summary(nowMs).rate,
      throttleMs: throttleTimes.summary(nowMs).average,
    }));
    const throttleHelp = `Average of the recent throttle times due to the ${type} quota, in milliseconds.`;
    await text.table(
      [
        [prefix + usageName, usageHelp, ({ rate }) => rate],
        [`${prefix}throttle_time`, throttleHelp, ({ throttleMs }) => throttleMs],
      ],
      rows,
      slice,
    );
  }
}
