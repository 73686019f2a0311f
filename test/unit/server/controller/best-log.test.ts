import { describe, expect, test } from "vitest";
import {
  chooseBestLog,
  electBestLog,
  type ReportedLogEnd,
  partitionsAwaitingBestLog,
} from "../../../../src/server/controller/best-log.ts";
import { metadataRecord } from "../../../../src/server/controller/controller.ts";
import type { MetadataImage } from "../../../../src/server/metadata/image.ts";
import {
  balanceLeaders,
  electLeaderlessPartitions,
} from "../../../../src/server/controller/leader-balance.ts";
import { apply, clusterOf, DEFAULTS, topic, uuid, withTopics } from "./cluster-image.ts";

const { topicConfigs } = DEFAULTS;

const log = (
  lastEpoch: number,
  endOffset: number,
  over: Partial<ReportedLogEnd> = {},
): ReportedLogEnd => ({
  ...{ brokerEpoch: 1, lastEpoch, endOffset, isCorrupt: false },
  ...over,
});

describe("R11: the best log", () => {
  test("is waited for until all have answered, or the time is up", () => {
    const logEnds = new Map([[1, log(3, 10)]]);
    expect(chooseBestLog([1, 2], logEnds, false)).toEqual({ kind: "wait" });
    expect(chooseBestLog([1, 2], logEnds, true)).toEqual({
      ...{ kind: "elect", brokerId: 1, mayLoseData: true },
    });
    expect(chooseBestLog([1, 2], new Map(), true)).toEqual({ kind: "nobody" });
  });

  test.each<[string, ReportedLogEnd, ReportedLogEnd, number]>([
    ["a newer epoch before a longer log", log(2, 100), log(3, 5), 2],
    ["in one epoch the longer log", log(3, 6), log(3, 5), 1],
    ["between equals the first", log(3, 5), log(3, 5), 1],
  ])("is by epoch and end: %s", (_rule, one, two, brokerId) => {
    const logEnds = new Map([
      [1, one],
      [2, two],
    ]);
    expect(chooseBestLog([1, 2], logEnds, false)).toEqual({
      ...{ kind: "elect", brokerId, mayLoseData: false },
    });
  });

  test("R10: is not a damaged one; another that is taken instead is exposed", () => {
    const logEnds = new Map([
      [1, log(3, 10, { isCorrupt: true })],
      [2, log(3, 5)],
    ]);
    expect(chooseBestLog([1, 2], logEnds, false)).toEqual({
      ...{ kind: "elect", brokerId: 2, mayLoseData: true },
    });
  });

  test("R10: is a damaged one where there is no other", () => {
    const logEnds = new Map([
      [1, log(3, 10, { isCorrupt: true })],
      [2, log(3, 15, { isCorrupt: true })],
    ]);
    expect(chooseBestLog([1, 2], logEnds, false)).toEqual({
      ...{ kind: "elect", brokerId: 2, mayLoseData: true },
    });
  });
});

const IMAGE = withTopics(
  clusterOf(1, 2, 3),
  topic("x", { assignments: [{ partitionIndex: 0, brokerIds: [1, 2, 3] }] }),
);
const { topicId } = IMAGE.topicsByName.get("x")!;

function changed(fields: object, image = IMAGE): MetadataImage {
  return apply(image, [metadataRecord("partitionChange", { topicId, partitionId: 0, ...fields })]);
}

const partitionOf = (image: MetadataImage) => image.topicsById.get(topicId)!.partitions[0]!;

describe("an election by R11", () => {
  const leaderless = changed({ leader: -1, isr: [], lastKnownElr: [2, 3] });
  const reported = (image: MetadataImage, ...ends: (readonly [number, number])[]) =>
    new Map(
      ends.map(([id, end]) => [
        id,
        log(0, end, { brokerEpoch: image.brokers.get(id)!.brokerEpoch }),
      ]),
    );
  const elect = (
    image: MetadataImage,
    logEnds: ReadonlyMap<number, ReportedLogEnd>,
    { isDeadlinePassed = false, partitionEpoch = partitionOf(image).partitionEpoch } = {},
  ) => {
    const command = {
      topicId,
      partitionIndex: 0,
      partitionEpoch,
      logEnds,
      isDeadlinePassed,
    };
    const { records, response } = electBestLog(image, command, topicConfigs);
    return { error: response?.name ?? null, partition: partitionOf(apply(image, records)) };
  };

  test("takes the best of all, without a mark; the others stay known until it is followed", () => {
    expect(partitionsAwaitingBestLog(leaderless).map(({ topic: { name } }) => name)).toEqual(["x"]);
    const { error, partition } = elect(leaderless, reported(leaderless, [2, 5], [3, 9]));
    expect(error).toBeNull();
    expect(partition).toMatchObject({
      ...{ leader: 3, isr: [3], lastKnownElr: [2], leaderRecoveryState: 0 },
      leaderEpoch: 2,
    });
  });

  test("R-18: takes the best of those present when the time is up, and marks it", () => {
    const { partition } = elect(leaderless, reported(leaderless, [2, 5]), {
      isDeadlinePassed: true,
    });
    expect(partition).toMatchObject({ leader: 2, isr: [2], leaderRecoveryState: 1 });
  });

  test("counts nothing that another incarnation said", () => {
    const logEnds = new Map([[2, log(0, 50)], ...reported(leaderless, [3, 9])]);
    expect(elect(leaderless, logEnds).error).toBe("ELIGIBLE_LEADERS_NOT_AVAILABLE");
  });

  test("is not made twice, nor on an old state, nor where a clean member is waited for", () => {
    const logEnds = reported(leaderless, [2, 5], [3, 9]);
    expect(elect(leaderless, logEnds, { partitionEpoch: 0 }).error).toBe("INVALID_UPDATE_VERSION");
    const waiting = changed({
      leader: -1,
      isr: [],
      eligibleLeaderReplicas: [1],
      lastKnownElr: [2],
    });
    expect(elect(waiting, logEnds).error).toBe("ELECTION_NOT_NEEDED");
    expect(partitionsAwaitingBestLog(waiting)).toEqual([]);
  });

  test("falls to anybody only when nobody was heard in time and that is enabled", () => {
    const late = { isDeadlinePassed: true };
    expect(elect(leaderless, new Map(), late).error).toBe("ELIGIBLE_LEADERS_NOT_AVAILABLE");
    const enabled = withUncleanElections(leaderless);
    // No unclean election happens while a best-log election is pending.
    expect(electLeaderlessPartitions(enabled, topicConfigs).records).toEqual([]);
    expect(elect(enabled, new Map(), late).partition.leaderRecoveryState).toBe(1);
  });

  test("R9: waits for one whose directory has failed though its broker answers, and not for ever", () => {
    const { brokers } = leaderless;
    const second = { ...brokers.get(2)!, logDirs: [uuid()] };
    const image = { ...leaderless, brokers: new Map([...brokers, [2, second]]) };
    const failed = log(0, 9, { brokerEpoch: second.brokerEpoch, isCorrupt: true });
    const logEnds = new Map([[2, failed], ...reported(image, [3, 5])]);
    expect(elect(image, logEnds).error).toBe("ELIGIBLE_LEADERS_NOT_AVAILABLE");
    const late = { isDeadlinePassed: true };
    expect(elect(image, logEnds, late).partition).toMatchObject({
      ...{ leader: 3, leaderRecoveryState: 1 },
    });
    const alone = new Map([[2, failed]]);
    expect(elect(image, alone, late).error).toBe("ELIGIBLE_LEADERS_NOT_AVAILABLE");
    const { error, partition } = elect(withUncleanElections(image), alone, late);
    expect(error).toBeNull();
    expect(partition).toMatchObject({ leader: 3, leaderRecoveryState: 1 });
  });
});

function withUncleanElections(image: MetadataImage): MetadataImage {
  return apply(image, [
    metadataRecord("config", {
      ...{ resourceType: 2, resourceName: "x" },
      ...{ name: "unclean.leader.election.enable", value: "true" },
    }),
  ]);
}

describe("the looks at all partitions", () => {
  test("give partitions back to their first replicas, where those have all that is committed", () => {
    const moved = changed({ leader: 2 });
    const { records, response } = balanceLeaders(moved, topicConfigs);
    expect(partitionOf(apply(moved, records))).toMatchObject({ leader: 1, leaderEpoch: 2 });
    expect(response.hasMore).toBe(false);
    expect(balanceLeaders(changed({ leader: 2, isr: [2, 3] }), topicConfigs).records).toEqual([]);
    expect(balanceLeaders(IMAGE, topicConfigs).records).toEqual([]);
  });

  test("elect where a controller failed before it had", () => {
    const left = changed({ leader: -1, isr: [], eligibleLeaderReplicas: [3] });
    const { records } = electLeaderlessPartitions(left, topicConfigs);
    expect(partitionOf(apply(left, records))).toMatchObject({ leader: 3, isr: [3] });
  });

  test("do no more than so much at a time, and say so", () => {
    const wide = withTopics(
      clusterOf(1, 2),
      topic("w", {
        assignments: [0, 1, 2].map((partitionIndex) => ({ partitionIndex, brokerIds: [1, 2] })),
      }),
    );
    const { topicId: id } = wide.topicsByName.get("w")!;
    const moved = apply(
      wide,
      [0, 1, 2].map((partitionId) =>
        metadataRecord("partitionChange", { topicId: id, partitionId, leader: 2 }),
      ),
    );
    const run = balanceLeaders(moved, topicConfigs, 2);
    expect([run.records.length, run.response.hasMore]).toEqual([2, true]);
  });
});
