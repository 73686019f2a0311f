import { expect, test } from "vitest";
import { droppedOf, parseDrops } from "../../../../src/console/server/monitor/dropped.ts";
import { shareMetrics, type ShareMetricsSource } from "../../../../src/server/metrics/shares.ts";
import { MetricsText } from "../../../../src/server/metrics/text.ts";
import {
  DroppedRecords,
  MAX_COUNTED_GROUPS,
} from "../../../../src/server/share/delivery/dropped-records.ts";

/** Returns what the console reads from a broker that has dropped these records. */
function brokerWith(...drops: Parameters<DroppedRecords["add"]>[]) {
  const droppedRecords = new DroppedRecords();
  for (const each of drops) droppedRecords.add(...each);
  const text = new MetricsText("holdfast_share_dropped_records_total");
  const source = { sessions: {}, counters: {}, partitions: [], droppedRecords };
  shareMetrics(text, source as unknown as ShareMetricsSource);
  return parseDrops(text.toBuffer().toString());
}

test.each(["g", 'a"b\\n\nc\r",cause="rejected"} 9'])(
  "sums the counts of group %j over the brokers",
  (id) => {
    const brokers = [
      brokerWith([id, "delivery-limit", 2], [id, "rejected", 1], ["other", "rejected", 7]),
      brokerWith([id, "delivery-limit", 3]),
      brokerWith(),
    ];
    expect(droppedOf(id, brokers)).toEqual({ atLimit: 5, rejected: 1 });
    expect(droppedOf("idle", brokers)).toEqual({ atLimit: 0, rejected: 0 });
  },
);

test.each([
  ["outside a test cluster", []],
  ["if a broker cannot be read", [brokerWith(["g", "rejected", 1]), null]],
  ["if a broker does not have the metric", [brokerWith(), parseDrops("")]],
])("the count is unknown %s", (_case, brokers) => {
  expect(droppedOf("g", brokers)).toBeNull();
});

test("a broker counts a limited number of groups, and the counts of the others are unknown", () => {
  const ids = Array.from({ length: MAX_COUNTED_GROUPS + 5 }, (_, index) => `g${index}`);
  const broker = brokerWith(
    ...[...ids, "g0"].map((id) => [id, "rejected", 1] as [string, "rejected", number]),
  );
  expect(broker.size).toBe(MAX_COUNTED_GROUPS + 1);
  expect(droppedOf("g0", [broker])).toEqual({ atLimit: 0, rejected: 2 });
  expect(droppedOf(ids.at(-1)!, [broker])).toBeNull();
});
