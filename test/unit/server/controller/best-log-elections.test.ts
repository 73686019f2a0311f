import { beforeEach, describe, expect, test } from "vitest";
import type { Uuid } from "../../../../src/base/ids.ts";
import { SILENT_LOGGER } from "../../../../src/base/logger.ts";
import type { TopicIdPartition, LogEnds } from "../../../../src/replica/partition/log-ends.ts";
import type { ActiveController } from "../../../../src/server/controller/core/active-controller.ts";
import {
  BestLogElections,
  type BestLogElectionsDependencies,
} from "../../../../src/server/controller/best-log-elections.ts";
import {
  type ControllerResult,
  metadataRecord,
} from "../../../../src/server/controller/core/controller.ts";
import type { MetadataImage } from "../../../../src/server/metadata/image.ts";
import { PEER_ENDPOINT } from "../../../../src/server/metadata/image-queries.ts";
import { ManualClock, settle } from "../../../support/manual-clock.ts";
import { apply, clusterOf, DEFAULTS, topic, withTopics } from "./cluster-image.ts";

const WAIT_MS = 1_000;

const PLACED = withTopics(
  clusterOf(1, 2, 3),
  topic("x", { assignments: [{ partitionIndex: 0, brokerIds: [1, 2, 3] }] }),
);
const { topicId } = PLACED.topicsByName.get("x")!;

/** The state after a crash of all replicas: the ISR and ELR are empty. */
const LEADERLESS = reachable(
  apply(PLACED, [
    metadataRecord("partitionChange", {
      topicId,
      partitionId: 0,
      leader: -1,
      isr: [],
      lastKnownElr: [2, 3],
    }),
  ]),
);

function reachable(image: MetadataImage): MetadataImage {
  const brokers = [...image.brokers].map(([brokerId, broker]) => {
    const peer = { name: PEER_ENDPOINT, host: `node-${brokerId}`, port: 1, securityProtocol: 0 };
    return [brokerId, { ...broker, endPoints: [...broker.endPoints, peer] }] as const;
  });
  return { ...image, brokers: new Map(brokers) };
}

describe("BestLogElections", () => {
  let image: MetadataImage;
  let clock: ManualClock;
  let requests: (readonly [brokerId: number, logs: readonly TopicIdPartition[]])[];
  /** The end offset that each responsive broker reports. Null means that its log is not open. */
  let ends: Map<number, number | null>;
  /** The brokers that report their log as offline. */
  let offline: Set<number>;
  let warnings: string[];

  beforeEach(() => {
    offline = new Set();
    warnings = [];
    image = LEADERLESS;
    clock = new ManualClock();
    requests = [];
    ends = new Map();
  });

  function elections() {
    const controller: Pick<ActiveController, "image" | "run"> = {
      get image() {
        return image;
      },
      run: <A>(decide: (image: MetadataImage, nextOffset: number) => ControllerResult<A>) => {
        const { records, response } = decide(image, 0);
        image = apply(image, records);
        return { response, lastOffset: null, committed: Promise.resolve() };
      },
    };
    const askLogEnds: BestLogElectionsDependencies["fetchLogEnds"] = ({ brokerId }, logs) => {
      requests.push([brokerId, logs]);
      const endOffset = ends.get(brokerId);
      if (endOffset === undefined) return Promise.reject(new Error("connection refused"));
      const { brokerEpoch } = image.brokers.get(brokerId)!;
      if (endOffset === null) {
        // Respond only once, so that a request loop ends and shows up in the request count.
        ends.delete(brokerId);
        return Promise.resolve({ brokerEpoch, ends: [] });
      }
      const end = {
        lastEpoch: 0,
        endOffset,
        highWatermark: 0,
        isCorrupt: false,
        isOffline: offline.has(brokerId),
      };
      const response: LogEnds = { brokerEpoch, ends: logs.map((each) => ({ ...each, ...end })) };
      return Promise.resolve(response);
    };
    return new BestLogElections({
      controller: controller as ActiveController,
      fetchLogEnds: askLogEnds,
      clock,
      logger: { ...SILENT_LOGGER, warn: (_fields, message) => void warnings.push(message) },
      topicConfigs: DEFAULTS.topicConfigs,
      waitMs: () => WAIT_MS,
    });
  }

  const partition = () => image.topicsById.get(topicId)!.partitions[0]!;
  const requestCount = (id: number) => requests.filter(([brokerId]) => brokerId === id).length;

  function enableUncleanElections(): void {
    const config = { name: "unclean.leader.election.enable", value: "true" };
    image = apply(image, [
      metadataRecord("config", { resourceType: 2, resourceName: "x", ...config }),
    ]);
  }

  async function pollAfter(bestLogs: BestLogElections, ms: number): Promise<void> {
    clock.advanceSync(ms);
    bestLogs.poll();
    await settle();
  }

  test("waits indefinitely for a missing replica, and logs it and the command that forces an election", async () => {
    ends = new Map([[2, 5]]);
    const bestLogs = elections();
    for (const ms of [0, 10_000, 10_000]) await pollAfter(bestLogs, ms);
    expect(warnings).toHaveLength(1);
    expect(warnings[0]).toMatch(
      /x-0 is offline.* brokers \[3\].*--election-type unclean --topic x --partition 0$/,
    );
    await pollAfter(bestLogs, 3_600_000);
    expect([partition().leader, warnings.length]).toEqual([-1, 2]);
    ends.set(3, 9);
    await pollAfter(bestLogs, 0);
    expect(partition()).toMatchObject({ leader: 3, leaderRecoveryState: 0 });
  });

  test("suggests an unclean election only once a replica is available for it", async () => {
    const bestLogs = elections();
    for (const ms of [0, 10_000]) await pollAfter(bestLogs, ms);
    ends.set(1, 5);
    await pollAfter(bestLogs, 0);
    expect(warnings.map((text) => text.includes("--election-type unclean"))).toEqual([false, true]);
  });

  test("logs the ELR members that a partition is waiting for", async () => {
    const fields = { topicId, partitionId: 0, eligibleLeaderReplicas: [1] };
    image = apply(image, [metadataRecord("partitionChange", fields)]);
    const bestLogs = elections();
    for (const ms of [0, 10_000]) await pollAfter(bestLogs, ms);
    expect(warnings).toEqual([expect.stringMatching(/x-0 is offline.* brokers \[1\]/)]);
  });

  test.each([
    ["an ELR member", { eligibleLeaderReplicas: [1], lastKnownElr: [2, 3] }],
    ["the last known ELR", { lastKnownElr: [1, 2] }],
  ])("offers the best log of all replicas to a forced election that skips %s", async (_, sets) => {
    image = apply(image, [metadataRecord("partitionChange", { topicId, partitionId: 0, ...sets })]);
    ends.set(2, 5).set(3, 9);
    const bestLogs = elections();
    await pollAfter(bestLogs, 0);
    const leaderless = { topic: image.topicsById.get(topicId)!, partition: partition() };
    expect([partition().leader, bestLogs.bestAvailable(image, leaderless)]).toEqual([-1, 3]);
  });

  describe("a forced election", () => {
    /** Starts a wait for log ends while broker 2 is silent, and returns whether it has ended. */
    function startWait(bestLogs: BestLogElections, isSelected = true): () => boolean {
      ends.set(1, 0).set(3, 9);
      let hasEnded = false;
      void bestLogs.awaitLogEnds(() => isSelected, WAIT_MS).then(() => (hasEnded = true));
      return () => hasEnded;
    }

    test("waits until each running replica has reported", async () => {
      image = apply(image, [
        metadataRecord("partitionChange", { topicId, partitionId: 0, eligibleLeaderReplicas: [1] }),
      ]);
      const hasEnded = startWait(elections());
      await clock.advance(WAIT_MS / 2);
      expect(hasEnded()).toBe(false);
      ends.set(2, 5);
      await clock.advance(WAIT_MS / 4);
      expect([hasEnded(), partition().leader]).toEqual([true, -1]);
    });

    test("waits for a silent replica only until the deadline", async () => {
      const hasEnded = startWait(elections());
      await clock.advance(WAIT_MS - 1);
      expect(hasEnded()).toBe(false);
      await clock.advance(1);
      expect(hasEnded()).toBe(true);
    });

    test("does not wait for the replicas of other partitions", async () => {
      const hasEnded = startWait(elections(), false);
      await settle();
      expect(hasEnded()).toBe(true);
    });
  });

  test("requests the end of an offline log again until it has been opened", async () => {
    ends.set(2, 5).set(3, 9);
    offline.add(3);
    const bestLogs = elections();
    for (const ms of [0, WAIT_MS]) await pollAfter(bestLogs, ms);
    expect(partition().leader).toBe(-1);
    offline.clear();
    await pollAfter(bestLogs, 0);
    expect(partition().leader).toBe(3);
  });

  test("discards the reports if the partition had a leader between two polls", async () => {
    ends.set(2, 5);
    const bestLogs = elections();
    await pollAfter(bestLogs, 0);
    const lead = (leader: number) =>
      metadataRecord("partitionChange", { topicId, partitionId: 0, leader });
    image = apply(image, [lead(2), lead(-1)]);
    ends.set(2, 20).set(3, 9);
    await pollAfter(bestLogs, 0);
    expect(partition().leader).toBe(2);
  });

  test("elects the most complete log once all last known ELR members have responded", async () => {
    ends = new Map([
      [2, 5],
      [3, 9],
    ]);
    elections().poll();
    await settle();
    expect([requestCount(2), requestCount(3)]).toEqual([1, 1]);
    expect(partition()).toMatchObject({ leader: 3, isr: [3], leaderRecoveryState: 0 });
  });

  test("retries unresponsive brokers, and elects uncleanly when the wait expires", async () => {
    enableUncleanElections();
    ends = new Map([[2, 5]]);
    const bestLogs = elections();
    bestLogs.poll();
    await settle();
    expect(partition().leader).toBe(-1);
    bestLogs.poll();
    await settle();
    expect([requestCount(2), requestCount(3)]).toEqual([1, 2]);
    clock.advanceSync(WAIT_MS);
    bestLogs.poll();
    expect(partition()).toMatchObject({ leader: 2, isr: [2], leaderRecoveryState: 1 });
  });

  test("retries a response that omits the log on the next poll, not immediately", async () => {
    ends = new Map([
      [2, null],
      [3, null],
    ]);
    const bestLogs = elections();
    bestLogs.poll();
    await settle();
    expect([requestCount(2), requestCount(3)]).toEqual([1, 1]);
    ends.set(2, 5).set(3, 9);
    bestLogs.poll();
    await settle();
    expect(partition().leader).toBe(3);
  });

  test("starts over for a partition that had a leader in between, while another election is pending", async () => {
    enableUncleanElections();
    image = withTopics(
      image,
      topic("y", { assignments: [{ partitionIndex: 0, brokerIds: [1, 2, 3] }] }),
    );
    const other = image.topicsByName.get("y")!.topicId;
    const strand = (id: Uuid, lastKnownElr = [2, 3]): void => {
      const fields = { topicId: id, partitionId: 0, leader: -1, isr: [], lastKnownElr };
      image = apply(image, [metadataRecord("partitionChange", fields)]);
    };
    strand(other, [1, 3]);
    ends = new Map([[2, 5]]);
    const bestLogs = elections();
    bestLogs.poll();
    await settle();
    clock.advanceSync(WAIT_MS);
    bestLogs.poll();
    expect(partition().leader).toBe(2);
    strand(topicId);
    bestLogs.poll();
    await settle();
    expect(partition().leader).toBe(-1);
    ends.set(3, 9);
    bestLogs.poll();
    await settle();
    expect(partition().leader).toBe(3);
  });

  test("waits for a fenced broker without sending it requests", async () => {
    const { brokers } = image;
    const fenced = { ...brokers.get(3)!, isFenced: true };
    image = { ...image, brokers: new Map([...brokers, [3, fenced]]) };
    ends = new Map([
      [2, 5],
      [3, 9],
    ]);
    elections().poll();
    await settle();
    expect([requestCount(2), requestCount(3)]).toEqual([1, 0]);
    expect(partition().leader).toBe(-1);
  });

  test("sends no requests for a partition that has a leader", async () => {
    image = reachable(PLACED);
    elections().poll();
    await settle();
    expect(requests).toEqual([]);
  });
});
