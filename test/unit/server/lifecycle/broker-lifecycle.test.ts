import { expect, test } from "vitest";
import { SILENT_LOGGER } from "../../../../src/base/logger.ts";
import { SeededRandom } from "../../../../src/base/random.ts";
import { TimerQueue } from "../../../../src/base/timer-queue.ts";
import { BrokerLifecycle } from "../../../../src/server/lifecycle/broker-lifecycle.ts";
import { startControlledShutdown } from "../../../../src/server/controller/fencing/operations.ts";
import type { MetadataImage } from "../../../../src/server/metadata/image.ts";
import type { MetadataManager } from "../../../../src/server/lifecycle/metadata-manager.ts";
import { drained, ManualClock } from "../../../support/manual-clock.ts";
import { clusterOf, runOperations, DEFAULTS } from "../controller/cluster-image.ts";

const HEARTBEAT_MS = 2_000;

/**
 * Starts broker 1, by default of three, with a controller that always responds regardless of the
 * local metadata log.
 */
async function registered(image = clusterOf(1, 2, 3)) {
  const clock = new ManualClock();
  const { brokerEpoch } = image.brokers.get(1)!;
  const listeners: ((image: MetadataImage) => void)[] = [];
  /** The metadata offset of each heartbeat. */
  const reportedOffsets: number[] = [];
  const controller = { committedOffset: image.offset, hasShutDownBroker: false };
  const metadata = {
    image,
    hasFailed: false,
    submit: () => Promise.resolve({ errorCode: 0, brokerEpoch }),
    submitWithOffset: (
      _command: object,
      request: { readonly currentMetadataOffset: number; readonly wantShutDown: boolean },
    ) => {
      reportedOffsets.push(request.currentMetadataOffset);
      const shouldShutDown = request.wantShutDown;
      controller.hasShutDownBroker ||= shouldShutDown;
      const response = {
        errorCode: 0,
        isFenced: shouldShutDown,
        shouldShutDown,
        sessionTimeoutMs: 9_000,
      };
      return Promise.resolve({ response, lastOffset: controller.committedOffset });
    },
    whenCommitted: () => Promise.resolve(),
    publish: () => Promise.resolve(),
    subscribe: (listener: (image: MetadataImage) => void) => {
      listeners.push(listener);
      queueMicrotask(() => listener(image));
      return () => undefined;
    },
  };
  const lifecycle = new BrokerLifecycle(
    {
      metadata: metadata as unknown as MetadataManager,
      clock,
      timers: new TimerQueue(clock),
      logger: SILENT_LOGGER,
      random: new SeededRandom("lifecycle"),
    },
    {
      nodeId: 1,
      clusterId: "",
      leaseMsOf: () => 7_000,
      minIsr: null,
      heartbeatIntervalMs: HEARTBEAT_MS,
      sessionTimeoutMs: 9_000,
    },
  );
  await lifecycle.start({
    broker: { endPoints: [], rack: null, logDirs: [], previousBrokerEpoch: null },
    publisher: { apply: () => Promise.resolve(), finish: () => Promise.resolve() },
    directoryOf: () => null,
    lostLogs: {
      partitionsOnDisk: () => [],
      vanishedLogs: () => [],
      setLossListener: () => undefined,
      deleteLog: () => Promise.resolve(),
    },
    storedPartitions: {
      partitionsOnDisk: () => [],
      deleteLog: () => Promise.resolve(),
      setAside: () => Promise.resolve(),
    },
  });
  await drained();
  const serve = (next: MetadataImage): Promise<void> => {
    metadata.image = next;
    for (const listener of listeners) listener(next);
    return drained();
  };
  return { clock, controller, metadata, lifecycle, told: reportedOffsets, serve };
}

test("heartbeats do not renew the leader lease while the local metadata log has failed", async () => {
  const { clock, metadata, lifecycle } = await registered();
  await clock.advance(HEARTBEAT_MS);
  expect(lifecycle.confirmedMs).toBe(HEARTBEAT_MS);
  metadata.hasFailed = true;
  await clock.advance(3 * HEARTBEAT_MS);
  expect(lifecycle.confirmedMs).toBe(HEARTBEAT_MS);
  metadata.hasFailed = false;
  await clock.advance(HEARTBEAT_MS);
  expect(lifecycle.confirmedMs).toBe(5 * HEARTBEAT_MS);
});

test("a heartbeat renews the leader lease only once its committed metadata has been applied", async () => {
  const { clock, controller, metadata, lifecycle, serve } = await registered();
  const { offset } = metadata.image;
  for (let count = 1; count <= 3; count += 1) {
    controller.committedOffset = offset + count;
    await clock.advance(HEARTBEAT_MS);
  }
  expect(lifecycle.confirmedMs).toBe(0);
  // A broker that stays slightly behind a growing log still renews its lease.
  await serve({ ...metadata.image, offset: offset + 2 });
  expect(lifecycle.confirmedMs).toBe(2 * HEARTBEAT_MS);
});

test("the metadata is stale while it lags by more than the session timeout", async () => {
  const { clock, controller, metadata, lifecycle, serve } = await registered();
  const { offset } = metadata.image;
  const staleness: boolean[] = [];
  for (let count = 1; count <= 8; count += 1) {
    controller.committedOffset = offset + count;
    await clock.advance(HEARTBEAT_MS);
    staleness.push(lifecycle.isMetadataStale);
  }
  expect(staleness.indexOf(true)).toBe(5);
  await serve({ ...metadata.image, offset: offset + 1 });
  expect(lifecycle.isMetadataStale).toBe(true);
  await serve({ ...metadata.image, offset: offset + 8 });
  expect([lifecycle.isMetadataStale, lifecycle.confirmedMs]).toEqual([false, 8 * HEARTBEAT_MS]);
});

test("sends a heartbeat immediately when another broker starts a controlled shutdown", async () => {
  const { clock, metadata, told: reportedOffsets, serve } = await registered();
  const before = reportedOffsets.length;
  const left = runOperations(metadata.image, (image) =>
    startControlledShutdown(image, 2, DEFAULTS.topicConfigs),
  );
  await serve(left);
  expect(reportedOffsets.slice(before)).toEqual([left.offset]);
  // Later heartbeats follow at the usual interval.
  await clock.advance(2 * HEARTBEAT_MS);
  expect(reportedOffsets.slice(before)).toHaveLength(3);
});

test("a cluster's only broker performs a controlled shutdown, which ends its session", async () => {
  const { controller, lifecycle } = await registered(clusterOf(1));
  await lifecycle.shutDown(5_000);
  expect(controller.hasShutDownBroker).toBe(true);
});

test("a controlled shutdown stops waiting for the controller once the quorum is lost", async () => {
  const { clock, metadata, lifecycle } = await registered();
  metadata.submitWithOffset = () => new Promise(() => {});
  const state = { hasQuorum: true, hasEnded: false };
  void lifecycle.shutDown(5_000, () => state.hasQuorum).then(() => (state.hasEnded = true));
  await clock.advance(100);
  expect(state.hasEnded).toBe(false);
  state.hasQuorum = false;
  await clock.advance(100);
  expect(state.hasEnded).toBe(true);
});
