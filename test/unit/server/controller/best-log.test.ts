import { describe, expect, test } from "vitest";
import {
  chooseBestAvailable,
  chooseBestLog,
  electBestLog,
  needsBestLogElection,
  type ReportedLogEnd,
} from "../../../../src/server/controller/best-log.ts";
import { metadataRecord } from "../../../../src/server/controller/core/controller.ts";
import { LOST_DIRECTORY, type MetadataImage } from "../../../../src/server/metadata/image.ts";
import {
  balanceLeaders,
  electLeaderlessPartitions,
} from "../../../../src/server/controller/leader-balance.ts";
import {
  changePartition,
  partitionChangeRecord,
  partitionRules,
  type PartitionTarget,
} from "../../../../src/server/controller/core/partition-change.ts";
import { alterConfigs } from "../../../../src/server/controller/alter-configs.ts";
import { assignReplicasToDirs } from "../../../../src/server/controller/assign-replicas.ts";
import { partitionRecord } from "../../../../src/server/controller/image-records.ts";
import { UNRESTRICTED } from "../../../../src/server/security/acl/access.ts";
import { apply, clusterOf, DEFAULTS, topic, uuid, withTopics } from "./cluster-image.ts";

const { topicConfigs } = DEFAULTS;

const log = (
  lastEpoch: number,
  endOffset: number,
  over: Partial<ReportedLogEnd> = {},
): ReportedLogEnd => ({
  brokerEpoch: 1,
  lastEpoch,
  endOffset,
  highWatermark: 0,
  isCorrupt: false,
  isOffline: false,
  ...over,
});

const CLEAN = { copyCount: 2, isUnclean: false };
const UNCLEAN = { copyCount: 2, isUnclean: true };

describe("chooseBestLog", () => {
  test("waits for all candidates unless the election may be unclean", () => {
    const logEnds = new Map([[1, log(3, 10)]]);
    expect(chooseBestLog([1, 2], logEnds, CLEAN)).toEqual({ kind: "wait", awaited: [2] });
    expect(chooseBestLog([1, 2], logEnds, UNCLEAN)).toEqual({
      kind: "elect",
      brokerId: 1,
      mayLoseData: true,
    });
    expect(chooseBestLog([1, 2], new Map(), UNCLEAN)).toEqual({ kind: "noCandidate" });
  });

  const offline = log(-1, 0, { isCorrupt: true, isOffline: true });
  const corrupt = log(3, 10, { isCorrupt: true });
  test.each<[string, ReportedLogEnd[], number, object]>([
    ["skips one offline copy of two", [offline, log(3, 10), log(3, 5)], 2, { brokerId: 2 }],
    ["awaits two offline copies of two", [offline, offline, log(3, 5)], 2, { awaited: [1, 2] }],
    ["awaits the only copy if it is offline", [offline, log(3, 5), log(3, 5)], 1, { awaited: [1] }],
    [
      "awaits an offline copy if the other is corrupt",
      [offline, corrupt, log(3, 5)],
      2,
      { awaited: [1] },
    ],
    [
      "elects a corrupt copy if both are corrupt",
      [log(3, 5), corrupt, corrupt],
      2,
      { brokerId: 2 },
    ],
    [
      "elects the only copy although it is corrupt",
      [log(3, 5), corrupt, log(3, 5)],
      1,
      { brokerId: 2 },
    ],
    [
      "skips a corrupt copy if an intact log reaches its high watermark",
      [{ ...corrupt, highWatermark: 5 }, log(3, 5), log(3, 2)],
      2,
      { brokerId: 2 },
    ],
    [
      "elects a corrupt copy if the best intact log ends below its high watermark",
      [{ ...corrupt, highWatermark: 6 }, log(3, 5), log(2, 8)],
      2,
      { brokerId: 1 },
    ],
    [
      "prefers an intact log of the same length",
      [corrupt, log(3, 10), log(3, 5)],
      1,
      { brokerId: 2 },
    ],
  ])("%s", (_name, logs, copyCount, expected) => {
    const logEnds = new Map(logs.map((each, index) => [index + 1, each]));
    expect(chooseBestLog([1, 2, 3], logEnds, { ...CLEAN, copyCount })).toMatchObject(expected);
  });

  test.each<[string, ReportedLogEnd, ReportedLogEnd, number]>([
    ["a later epoch beats a longer log", log(2, 100), log(3, 5), 2],
    ["the longer log wins within an epoch", log(3, 6), log(3, 5), 1],
    ["the first candidate wins a tie", log(3, 5), log(3, 5), 1],
  ])("orders by last epoch, then end offset: %s", (_rule, one, two, brokerId) => {
    const logEnds = new Map([
      [1, one],
      [2, two],
    ]);
    expect(chooseBestLog([1, 2], logEnds, CLEAN)).toEqual({
      kind: "elect",
      brokerId,
      mayLoseData: false,
    });
  });

  test("prefers an intact log to a longer corrupt one, and reports possible data loss", () => {
    const logEnds = new Map([
      [1, log(3, 10, { isCorrupt: true })],
      [2, log(3, 5)],
    ]);
    expect(chooseBestLog([1, 2], logEnds, CLEAN)).toEqual({
      kind: "elect",
      brokerId: 2,
      mayLoseData: true,
    });
  });

  test("elects a corrupt log if all logs are corrupt", () => {
    const logEnds = new Map([
      [1, log(3, 10, { isCorrupt: true })],
      [2, log(3, 15, { isCorrupt: true })],
    ]);
    expect(chooseBestLog([1, 2], logEnds, CLEAN)).toEqual({
      kind: "elect",
      brokerId: 2,
      mayLoseData: true,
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

describe("chooseBestAvailable, when broker 2 has received every committed record and broker 1 has not", () => {
  const image = changed({ leader: -1, isr: [], lastKnownElr: [2, 3], completeReplicas: [2] });
  const report = (id: number, end: ReportedLogEnd) =>
    [id, { ...end, brokerEpoch: image.brokers.get(id)!.brokerEpoch }] as const;

  test("chooses broker 2 if it runs, but has not reported its log yet", () => {
    const logEnds = new Map([report(1, log(1, 6))]);
    expect(chooseBestAvailable(image, partitionOf(image), logEnds)).toBe(2);
  });

  test.each([
    [2, "broker 1 has a shorter log of a later epoch", log(1, 6), log(0, 25)],
    [2, "broker 1 has a longer log of a later epoch", log(1, 30), log(0, 25)],
    [2, "broker 1 has a longer log that is corrupt", log(0, 30, { isCorrupt: true }), log(0, 25)],
    [1, "it has a longer log of the same epoch", log(0, 30), log(0, 25)],
    [1, "its high watermark proves a loss", log(1, 30, { highWatermark: 26 }), log(0, 25)],
    [1, "broker 2 has lost all records", log(1, 6), log(-1, 0)],
    [1, "the log of broker 2 is corrupt", log(1, 6), log(0, 25, { isCorrupt: true })],
    [1, "the log of broker 2 is offline", log(1, 6), log(0, 25, { isOffline: true })],
  ])("chooses broker %i if %s", (winner, _, first, second) => {
    const logEnds = new Map([report(1, first), report(2, second)]);
    expect(chooseBestAvailable(image, partitionOf(image), logEnds)).toBe(winner);
  });
});

describe("electBestLog", () => {
  const leaderless = changed({
    leader: -1,
    isr: [],
    lastKnownElr: [2, 3],
    completeReplicas: [2, 3],
  });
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

  const minIsrTwo = metadataRecord("config", {
    resourceType: 2,
    resourceName: "x",
    name: "min.insync.replicas",
    value: "2",
  });

  test("elects the best log as recovered, and keeps the other candidates in the last known ELR", () => {
    expect(needsBestLogElection(partitionOf(leaderless))).toBe(true);
    const image = apply(leaderless, [minIsrTwo]);
    const { error, partition } = elect(image, reported(image, [2, 5], [3, 9]));
    expect(error).toBeNull();
    expect(partition).toMatchObject({
      leader: 3,
      isr: [3],
      lastKnownElr: [2],
      leaderRecoveryState: 0,
      leaderEpoch: 2,
    });
  });

  test("drops the other candidates if the winner can commit alone", () => {
    const { partition } = elect(leaderless, reported(leaderless, [2, 5], [3, 9]));
    expect(partition).toMatchObject({ isr: [3], lastKnownElr: [], completeReplicas: [] });
  });

  test("elects the best reported log after the deadline only if unclean elections are enabled", () => {
    const late = { isDeadlinePassed: true };
    const logEnds = reported(leaderless, [2, 5]);
    expect(elect(leaderless, logEnds, late).error).toBe("ELIGIBLE_LEADERS_NOT_AVAILABLE");
    const { partition } = elect(withUncleanElections(leaderless), logEnds, late);
    expect(partition).toMatchObject({ leader: 2, isr: [2], leaderRecoveryState: 1 });
  });

  test("ignores a report with a stale broker epoch", () => {
    const logEnds = new Map([[2, log(0, 50)], ...reported(leaderless, [3, 9])]);
    expect(elect(leaderless, logEnds).error).toBe("ELIGIBLE_LEADERS_NOT_AVAILABLE");
  });

  test("rejects a stale partition epoch, and does nothing while the ELR has a member", () => {
    const logEnds = reported(leaderless, [2, 5], [3, 9]);
    expect(elect(leaderless, logEnds, { partitionEpoch: 0 }).error).toBe("INVALID_UPDATE_VERSION");
    const waiting = changed({
      leader: -1,
      isr: [],
      eligibleLeaderReplicas: [1],
      lastKnownElr: [2],
    });
    expect(elect(waiting, logEnds).error).toBe("ELECTION_NOT_NEEDED");
    expect(needsBestLogElection(partitionOf(waiting))).toBe(false);
  });

  test("falls back to an unclean election only after the deadline and if enabled", () => {
    const late = { isDeadlinePassed: true };
    expect(elect(leaderless, new Map(), late).error).toBe("ELIGIBLE_LEADERS_NOT_AVAILABLE");
    const enabled = withUncleanElections(leaderless);
    // No unclean election happens while a best-log election is pending.
    expect(electLeaderlessPartitions(enabled, topicConfigs).records).toEqual([]);
    expect(elect(enabled, new Map(), late).partition.leaderRecoveryState).toBe(1);
  });

  /** Returns the winner if broker 2 has the longest log, with this defect, and broker 3 is next. */
  function leaderWith(image: MetadataImage, defect: Partial<ReportedLogEnd>, isFirstUp = true) {
    const { brokerEpoch } = image.brokers.get(2)!;
    const logEnds = reported(image, [1, 0], [3, 5]).set(2, log(0, 9, { brokerEpoch, ...defect }));
    if (!isFirstUp) logEnds.delete(1);
    return elect(image, logEnds).partition.leader;
  }

  test.each([{ isCorrupt: true }, { isOffline: true }])(
    "leaves out one of two copies (%o), even if a replica that is no candidate is empty or down",
    (defect) => {
      const image = apply(leaderless, [minIsrTwo]);
      expect([leaderWith(image, defect), leaderWith(image, defect, false)]).toEqual([3, 3]);
    },
  );

  test("elects a corrupt log that may be the only copy", () => {
    const wiped = changed({ completeReplicas: [2] }, apply(leaderless, [minIsrTwo]));
    expect(leaderWith(wiped, { isCorrupt: true })).toBe(2);
    // Min ISR is 1.
    expect(leaderWith(leaderless, { isCorrupt: true })).toBe(2);
  });

  test("leaves out a log without the ELR only if all replicas are compared", () => {
    const some = { ...apply(leaderless, [minIsrTwo]), features: new Map<string, number>() };
    const all = changed({ lastKnownElr: [1, 2, 3] }, some);
    expect(leaderWith(some, { isCorrupt: true })).toBe(2);
    expect(leaderWith(all, { isCorrupt: true })).toBe(3);
    expect(leaderWith(all, { isOffline: true })).toBe(-1);
  });

  describe("when the log of broker 2 is offline and broker 1 has some records", () => {
    /** Broker 3 has crashed, and brokers 1 and 2 have committed more records since. */
    const start = changed({ leader: 2, isr: [1, 2] }, apply(IMAGE, [minIsrTwo]));
    const after = (...targets: PartitionTarget[]) =>
      targets.reduce((image, target) => {
        const topicImage = image.topicsById.get(topicId)!;
        const rules = partitionRules(image, topicConfigs)(topicImage);
        const change = changePartition(image, partitionOf(image), rules, target)!;
        return apply(image, [partitionChangeRecord(topicImage, partitionOf(image), change)]);
      }, start);
    const leaderOf = (image: MetadataImage, endOffset = 5) => {
      const { brokerEpoch } = image.brokers.get(2)!;
      const offline = log(-1, 0, { brokerEpoch, isCorrupt: true, isOffline: true });
      const logEnds = new Map([[2, offline], ...reported(image, [1, 4], [3, endOffset])]);
      return elect(image, logEnds).partition.leader;
    };
    const wipe = { lostReplica: 1 };
    const crash = { uncleanReplica: 2, addedCandidates: [3] };

    test("waits if broker 1 was wiped and has only partly caught up", () => {
      expect(leaderOf(after(wipe, crash))).toBe(-1);
    });

    test("still waits after the partition is loaded from a snapshot", () => {
      const record = partitionRecord(topicId, partitionOf(after(wipe, crash)));
      expect(leaderOf(apply(start, [record]))).toBe(-1);
    });

    test("waits if the wiped replica has become a candidate again", () => {
      expect(leaderOf(after(wipe, { ...crash, addedCandidates: [1, 2, 3] }))).toBe(-1);
    });

    test("elects the wiped replica if it had rejoined the ISR", () => {
      const image = after(wipe, { isr: [2, 1] }, { uncleanReplica: 1 }, crash);
      expect(leaderOf(image, 3)).toBe(1);
    });

    test("elects a replica that had replaced the wiped one in the ISR", () => {
      expect(leaderOf(after(wipe, { isr: [2, 3] }, { uncleanReplica: 3 }, crash))).toBe(3);
    });
  });

  describe("when the log of broker 2 is offline and broker 3 is out of sync", () => {
    type Step = (image: MetadataImage) => MetadataImage;
    const change =
      (target: PartitionTarget): Step =>
      (image) => {
        const topicImage = image.topicsById.get(topicId)!;
        const rules = partitionRules(image, topicConfigs)(topicImage);
        const fields = changePartition(image, partitionOf(image), rules, target);
        return fields === null ? image : changed(fields, image);
      };
    const setMinIsr =
      (value: number): Step =>
      (image) => {
        const values = new Map([["min.insync.replicas", String(value)]]);
        const resources = [
          { resourceType: 2, resourceName: "x", change: { kind: "replace", values } as const },
        ];
        const context = { topicConfigs, brokerText: () => null, brokerListDefault: () => null };
        const command = { resources, validateOnly: false };
        return apply(image, alterConfigs(image, command, context, UNRESTRICTED).records);
      };
    const setElr =
      (featureLevel: number): Step =>
      (image) => {
        const name = "eligible.leader.replicas.version";
        return apply(image, [metadataRecord("featureLevel", { name, featureLevel })]);
      };
    const reportLoss =
      (brokerId: number): Step =>
      (image) => {
        const { brokerEpoch } = image.brokers.get(brokerId)!;
        const topics = [{ topicId, partitions: [{ partitionIndex: 0 }] }];
        const command = { brokerId, brokerEpoch, directories: [{ id: LOST_DIRECTORY, topics }] };
        return apply(image, assignReplicasToDirs(image, command, topicConfigs).records);
      };
    const crash = (uncleanReplica: number) => change({ uncleanReplica });
    const compareAll = change({ uncleanReplica: 2, addedCandidates: [1, 2, 3] });
    const compareWithThird = change({ uncleanReplica: 2, addedCandidates: [3] });
    const imageAfter = (steps: Step[]) =>
      steps.reduce((before, step) => step(before), changed({ leader: 2 }));
    const leaderAfter = (steps: Step[]) => {
      const image = imageAfter(steps);
      expect(needsBestLogElection(partitionOf(image))).toBe(true);
      const { brokerEpoch } = image.brokers.get(2)!;
      const offline = log(-1, 0, { brokerEpoch, isCorrupt: true, isOffline: true });
      return elect(image, reported(image, [1, 4], [3, 3]).set(2, offline)).partition.leader;
    };
    /** Brokers 1 and 2 can commit records without broker 3. */
    const twoCopies = [setMinIsr(2), crash(3)];

    test.each<[string, Step[]]>([
      ["min ISR was raised without a leader", [crash(3), crash(1), compareAll, setMinIsr(2)]],
      ["min ISR was raised before the crash", [crash(3), crash(1), setMinIsr(2), compareAll]],
      [
        "min ISR was 1 for a while",
        [...twoCopies, crash(1), setMinIsr(1), setMinIsr(2), compareAll],
      ],
      [
        "replicas were added to a sole replica",
        [setMinIsr(2), change({ replicas: [2] }), change({ replicas: [2, 1, 3] }), compareAll],
      ],
      ["the other copy was removed", [...twoCopies, change({ replicas: [2, 3] }), compareAll]],
      [
        "the other copy left before the ELR was enabled",
        [setElr(0), ...twoCopies, change({ isr: [2] }), setElr(1), compareWithThird],
      ],
      ["the other copy has reported a loss", [...twoCopies, reportLoss(1), crash(2)]],
      [
        "the other copy reported a loss while it was no candidate",
        [setElr(0), ...twoCopies, change({ isr: [2] }), reportLoss(1), setElr(1), compareAll],
      ],
    ])("waits if %s", (_name, steps) => {
      expect(leaderAfter(steps)).toBe(-1);
    });

    test("elects the other copy, even if min ISR was raised since", () => {
      const steps = [...twoCopies, crash(1), crash(2)];
      expect([leaderAfter(steps), leaderAfter([...steps, setMinIsr(3)])]).toEqual([1, 1]);
    });

    test("elects the other copy if min ISR was raised between the two crashes", () => {
      expect(leaderAfter([...twoCopies, crash(1), setMinIsr(3), crash(2)])).toBe(1);
    });

    test("does not make broker 3 a candidate when a loss is reported after min ISR was raised", () => {
      const steps = [...twoCopies, crash(1), setMinIsr(3), reportLoss(2)];
      expect(partitionOf(imageAfter(steps)).lastKnownElr).toEqual([1, 2]);
    });
  });

  test("waits for a candidate whose directory has failed if it may have the only copy", () => {
    const { brokers } = leaderless;
    const second = { ...brokers.get(2)!, logDirs: [uuid()] };
    const image = { ...leaderless, brokers: new Map([...brokers, [2, second]]) };
    const failed = log(0, 9, { brokerEpoch: second.brokerEpoch, isCorrupt: true });
    const logEnds = new Map([[2, failed], ...reported(image, [3, 5])]);
    expect(elect(image, logEnds).error).toBe("ELIGIBLE_LEADERS_NOT_AVAILABLE");
    const late = { isDeadlinePassed: true };
    expect(elect(image, logEnds, late).error).toBe("ELIGIBLE_LEADERS_NOT_AVAILABLE");
    expect(elect(withUncleanElections(image), logEnds, late).partition).toMatchObject({
      leader: 3,
      leaderRecoveryState: 1,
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
      resourceType: 2,
      resourceName: "x",
      name: "unclean.leader.election.enable",
      value: "true",
    }),
  ]);
}

describe("periodic elections", () => {
  test("move leadership back to the preferred replica if it is in the ISR", () => {
    const moved = changed({ leader: 2 });
    const { records, response } = balanceLeaders(moved, topicConfigs);
    expect(partitionOf(apply(moved, records))).toMatchObject({ leader: 1, leaderEpoch: 2 });
    expect(response.hasMore).toBe(false);
    expect(balanceLeaders(changed({ leader: 2, isr: [2, 3] }), topicConfigs).records).toEqual([]);
    expect(balanceLeaders(IMAGE, topicConfigs).records).toEqual([]);
  });

  test("complete an election that a failed controller left undone", () => {
    const left = changed({ leader: -1, isr: [], eligibleLeaderReplicas: [3] });
    const { records } = electLeaderlessPartitions(left, topicConfigs);
    expect(partitionOf(apply(left, records))).toMatchObject({ leader: 3, isr: [3] });
  });

  test("stop at the limit and report that more remain", () => {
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
