import { GCProfiler, getHeapStatistics } from "node:v8";
import { expect, test } from "vitest";
import { APIS } from "../../../src/protocol/apis.ts";
import { MAX_ENTRIES } from "../../../src/protocol/codec/limits.ts";
import { ConnectionLostError } from "../../../src/sim/clients/client.ts";
import { servedVersions, type Usage, USAGES } from "../../support/acls/requests.ts";
import { type BusyCluster, joinMembers, NAME, withBusyCluster } from "./support/busy-cluster.ts";
import { type HostileRequest, hostileRequests } from "./support/hostile-requests.ts";

// Work is measured in bytes allocated on the heap, which do not depend on the machine's load. A
// request's work must be proportional to its entries, whose number is limited. It must not also grow
// with the broker's state, with the length of a name, or with a number in the request.

const ENTRY_COUNT = 1_000;
/** These include the work of the client, the broker, the controller and the simulator. */
const MAX_BYTES_PER_ENTRY = 32 * 1024;
const MAX_FIXED_BYTES = 16 * 1024 * 1024;
/** The simulator's checks build a metadata image after each record. */
const MAX_BYTES_PER_RECORD = 1024 * 1024;

test.each(Object.values(APIS))("$name does bounded work for any request", (api) =>
  withBusyCluster(async (cluster) => {
    if (!api.name.includes("Offset")) await joinMembers(cluster);
    const known = USAGES.filter((usage) => usage.api === api);
    const usages: readonly Usage[] = known.length > 0 ? known : [{ api, rights: [] }];
    for (const usage of usages) {
      const versions = await servedVersions(await cluster.connect(), usage);
      for (const version of new Set([versions.at(-1)!, versions[0]!])) {
        const build = (lists: readonly string[]) =>
          cluster.requests.build(usage, version, [NAME], lists);
        const counts = { many: ENTRY_COUNT, tooMany: MAX_ENTRIES + 1 };
        for (const request of hostileRequests(api, version, build, counts)) {
          await check(cluster, request);
        }
      }
    }
  }),
);

async function check(cluster: BusyCluster, request: HostileRequest): Promise<void> {
  const { api, version, body, description, exceedsLimit } = request;
  const client = await cluster.connect();
  const { reference } = cluster.world;
  const startOffset = reference.endOffset;
  const stop = countAllocations();
  await client.request(api, version, body).catch((error: unknown) => {
    if (!(error instanceof ConnectionLostError)) throw error;
  });
  const allocatedBytes = stop();
  const recordCount = reference.endOffset - startOffset;
  const maxBytes =
    MAX_FIXED_BYTES + ENTRY_COUNT * MAX_BYTES_PER_ENTRY + recordCount * MAX_BYTES_PER_RECORD;
  if (exceedsLimit) expect.soft(client.isOpen, description).toBe(false);
  else expect.soft(allocatedBytes, description).toBeLessThan(maxBytes);
  client.close();
}

/** Starts counting. Returns a function that stops, and returns the bytes allocated on the heap. */
function countAllocations(): () => number {
  const profiler = new GCProfiler();
  profiler.start();
  const startBytes = getHeapStatistics().used_heap_size;
  return () => {
    let bytes = getHeapStatistics().used_heap_size - startBytes;
    for (const { beforeGC, afterGC } of profiler.stop().statistics) {
      bytes += beforeGC.heapStatistics.usedHeapSize - afterGC.heapStatistics.usedHeapSize;
    }
    return bytes;
  };
}
