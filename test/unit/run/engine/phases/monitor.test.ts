import { expect, onTestFinished, test } from "vitest";
import { ClusterClient } from "../../../../../src/client/cluster-client.ts";
import { ObservedTraffic } from "../../../../../src/audit/checks/processes/process-traffic.ts";
import { Monitor } from "../../../../../src/run/engine/phases/monitor.ts";

test("syncDelivery waits for a poll that began after the call and may not lag", async () => {
  const endedPolls: boolean[] = [];
  const monitor = new Monitor({
    timeline: { append: () => undefined, nowMs: () => 0 },
    traffic: new ObservedTraffic(),
    requestLogPaths: [],
    application: {
      names: [],
      instanceAt: () => expect.unreachable(),
      servers: () => Promise.resolve([]),
      unixServers: () => Promise.resolve([]),
    },
    ownPorts: () => [],
    tracker: {
      check: undefined,
      async poll({ mayLag = false } = {}) {
        await new Promise(setImmediate);
        endedPolls.push(mayLag);
      },
    },
    client: new ClusterClient({ clientId: "test", timeoutMs: 0 }),
  });
  onTestFinished(() => monitor.stop());
  await monitor.syncDelivery(new AbortController().signal);
  expect(endedPolls.slice(0, 2)).toEqual([true, false]);
});
