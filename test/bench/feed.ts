// Usage: node --import tsx test/bench/feed.ts json|avro [SECONDS]
//
// Feeds a topic of a new cluster at 20,000 records a second for SECONDS (default 10), and records each input on a
// timeline, as a run does. The cluster has its own processes, so the CPU time and memory are the feed's. Prints one JSON object.
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseAddress } from "../../src/base/address.ts";
import { delay, SystemClock } from "../../src/base/clock.ts";
import { ClusterClient } from "../../src/client/cluster-client.ts";
import { deliverySpecOf } from "../../src/harness/application/delivery/spec.ts";
import { DeliveryTracker } from "../../src/harness/application/delivery/tracker.ts";
import { Deliveries } from "../../src/harness/checks/deliveries.ts";
import { SUPERVISOR_FILE, TimelineFiles } from "../../src/harness/timeline/files.ts";
import { TimelineWriter } from "../../src/harness/timeline/writer.ts";
import { startCluster } from "../../src/index.ts";

const [format, seconds = "10"] = process.argv.slice(2);
const clock = new SystemClock();
const cluster = await startCluster({ nodes: 3 });
const directory = mkdtempSync(join(tmpdir(), "holdfast-feed-"));
new TimelineFiles(directory, 0).create(SUPERVISOR_FILE);
const bootstrapServers = cluster.bootstrapServers
  .split(",")
  .flatMap((each) => parseAddress(each) ?? []);
try {
  const spec = deliverySpecOf({
    feed: "topic:orders",
    rate: 20_000,
    value: '{"id":{id},"placed":{now}}',
    schema: format === "avro" ? "test/field/schemas/order.avsc" : undefined,
  });
  const timeline = new TimelineWriter(directory);
  const tracker = new DeliveryTracker(spec, {
    clock,
    timeline,
    deliveries: timeline.follow(new Deliveries()),
    connect: (clientId) => new ClusterClient({ bootstrapServers, clientId, timeoutMs: 10_000 }),
    schemaRegistryUrl: cluster.schemaRegistryUrl,
    hasDriver: false,
    instanceCount: 1,
    env: {},
    requestsTo: () => [],
    writeStdin: () => Promise.resolve(false),
  });
  await tracker.prepare();
  const [startMs, startUsage] = [clock.nowMs(), process.cpuUsage()];
  tracker.startFeed();
  await delay(clock, Number(seconds) * 1_000);
  const [count, { user, system }] = [tracker.deliveries.ids.length, process.cpuUsage(startUsage)];
  const result = {
    records_per_second: Math.round((count * 1_000) / (clock.nowMs() - startMs)),
    cpu_us_per_record: Math.round((user + system) / count),
    max_rss_mib: Math.round(process.resourceUsage().maxRSS / 1_024),
  };
  await tracker.finish();
  process.stdout.write(`${JSON.stringify(result)}\n`);
} finally {
  await cluster.close();
  rmSync(directory, { recursive: true });
}
