import { readdir, readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { must } from "../../../src/base/assert.ts";
import type { Cluster } from "../../../src/index.ts";
import {
  GROUP_METADATA_TOPIC,
  TRANSACTION_STATE_TOPIC,
} from "../../../src/protocol/topic-names.ts";
import { portOf, startNodes, stopCleanly } from "../../support/clusters.ts";
import { dumpLog } from "../../support/dump-log.ts";
import { whyNoKafkaTools } from "../../support/java.ts";
import { parseTopicDescription, KafkaTools, tableRows } from "../../support/kafka-tools.ts";
import { until } from "../../support/until.ts";
import { WireAdmin } from "./admins.ts";
import { metadataDumps, type ReplayedTopic, replayTopics } from "./metadata-dump.ts";
import { identityOf, metaPropertyOf, NODE_IDS, startQuorum } from "./nodes.ts";
import { fetchLeaders, describeQuorum } from "./views.ts";

const whyNot = whyNoKafkaTools();
if (whyNot !== null) console.log(`Skipping the quorum tool tests: ${whyNot}`);

/** A low threshold, so that snapshots are taken during the tests. */
const SNAPSHOT_BYTES = 16_384;

describe.skipIf(whyNot !== null)("Kafka's admin tools against three nodes", () => {
  let cluster: Cluster;
  let admin: WireAdmin;

  beforeAll(async () => {
    cluster = await startQuorum({
      "metadata.log.max.record.bytes.between.snapshots": SNAPSHOT_BYTES,
    });
    admin = new WireAdmin(cluster, 0);
  });

  afterAll(async () => {
    await admin.close();
    await cluster.close();
  });

  const via = (nodeId: number) => new KafkaTools({ bootstrap: cluster.node(nodeId).address });
  const created = async (topic: string, numPartitions = 1) => {
    expect(await admin.create(topic, numPartitions)).toMatchObject({ kind: "done" });
  };
  const quorum = () =>
    describeQuorum(
      portOf(
        must(
          cluster.nodes.find(({ state }) => state === "running"),
          "a node must be running",
        ),
      ),
    );
  /** Waits until all voters have the same metadata log end offset. */
  const caughtUp = async () => {
    await until(async () => {
      const { endOffsets, voters } = await quorum();
      return voters.length === NODE_IDS.length && new Set(endOffsets).size === 1;
    }, "all voters have caught up");
  };
  const directoryIdOf = (nodeId: number) => metaPropertyOf(cluster.node(nodeId), "directory.id");

  test("kafka-topics creates, expands, describes and deletes topics through different nodes", async () => {
    await Promise.all(
      NODE_IDS.map(async (nodeId) => {
        const [second, third] = NODE_IDS.filter((each) => each !== nodeId) as [number, number];
        const topic = ["--topic", `via-${nodeId}`];
        const config = ["--config", "retention.ms=3600000"];
        const made = await via(nodeId).run("kafka-topics", [
          ...["--create", "--partitions", "2"],
          ...[...topic, ...config],
        ]);
        expect(made).toContain(`Created topic via-${nodeId}.`);
        await via(second).run("kafka-topics", ["--alter", ...topic, "--partitions", "3"]);
        let described: Record<string, string>[] = [];
        await until(async () => {
          described = parseTopicDescription(
            await via(third).run("kafka-topics", ["--describe", ...topic]),
          );
          return described.length === 4;
        }, "the third node knows all three partitions");
        const [head, ...partitions] = described;
        expect(head).toMatchObject({ Topic: `via-${nodeId}`, PartitionCount: "3" });
        expect(head!["Configs"]!.split(",")).toContain("retention.ms=3600000");
        // The three partitions are spread over the three brokers.
        expect(partitions.map((partition) => partition["Leader"]).sort()).toEqual(["1", "2", "3"]);
        await via(nodeId).run("kafka-topics", ["--delete", ...topic]);
      }),
    );
    for (const nodeId of NODE_IDS) {
      const isEmpty = async () => (await fetchLeaders(portOf(cluster.node(nodeId)))).size === 0;
      await until(isEmpty, `node ${nodeId} has applied the deletions`);
    }
  });

  test("kafka-features describes, downgrades and upgrades a feature, and is rejected for an unsupported level", async () => {
    const ELR = "eligible.leader.replicas.version";
    const level = async (nodeId: number) => {
      const output = await via(nodeId).run("kafka-features", ["describe"]);
      const rows = output.trimEnd().split("\n");
      return rows.map((row) =>
        /^Feature: (\S+)\s.*FinalizedVersionLevel: (\S+)/.exec(row)?.slice(1),
      );
    };
    const others = [
      ["group.version", "1"],
      ["kraft.version", "1"],
      ["metadata.version", "4.3-IV0"],
      ["share.version", "2"],
      ["transaction.version", "2"],
    ];
    expect(await level(1)).toEqual([[ELR, "1"], ...others]);
    const down = ["downgrade", "--feature", `${ELR}=0`];
    expect(await via(2).run("kafka-features", down)).toBe(`${ELR} was downgraded to 0.\n`);
    // The node that handled the request must already reflect the change.
    expect(await level(2)).toEqual([[ELR, "0"], ...others]);
    const up = ["upgrade", "--feature", `${ELR}=1`];
    expect(await via(3).run("kafka-features", up)).toBe(`${ELR} was upgraded to 1.\n`);
    const rejected = await via(1).result("kafka-features", [
      ...["downgrade", "--feature", "metadata.version=29"],
    ]);
    expect(rejected.exitCode).toBe(1);
    expect(rejected.stdout).toMatch(
      /^Could not downgrade metadata\.version to 29\. .*Local controller \d only supports versions 30$/m,
    );
  });

  /** Runs `kafka-metadata-quorum describe --status` and parses its "Key: value" lines. */
  const status = async (nodeId: number) => {
    const output = await via(nodeId).run("kafka-metadata-quorum", ["describe", "--status"]);
    const fields = new Map(
      output
        .trimEnd()
        .split("\n")
        .map((line) => /^(\w+):\s+(.*)$/.exec(line)!.slice(1) as [string, string]),
    );
    const replicas = (key: string) =>
      JSON.parse(fields.get(key)!) as { id: number; directoryId: string; endpoints?: string[] }[];
    return {
      facts: fields,
      voters: replicas("CurrentVoters"),
      voterIds: replicas("CurrentVoters")
        .map(({ id }) => id)
        .sort(),
      observers: replicas("CurrentObservers").map(({ directoryId }) => directoryId),
    };
  };

  test("kafka-metadata-quorum describes the same quorum on every node", async () => {
    await caughtUp();
    const { leaderId, leaderEpoch, endOffsets } = await quorum();
    const endOffset = String(endOffsets[0]);
    const voters = await Promise.all(
      NODE_IDS.map(async (id) => ({
        id,
        directoryId: await directoryIdOf(id),
        endpoints: [`CONTROLLER://${cluster.node(id).controllerAddress}`],
      })),
    );
    for (const { facts: fields, voters: described, observers } of await Promise.all(
      NODE_IDS.map(status),
    )) {
      expect(Object.fromEntries(fields)).toMatchObject({
        ClusterId: await metaPropertyOf(cluster.node(1), "cluster.id"),
        LeaderId: String(leaderId),
        LeaderEpoch: String(leaderEpoch),
        HighWatermark: endOffset,
        MaxFollowerLag: "0",
      });
      expect(described).toEqual(voters);
      expect(observers).toEqual([]);
    }
    const replication = ["describe", "--replication"];
    for (const output of await Promise.all(
      NODE_IDS.map((nodeId) => via(nodeId).run("kafka-metadata-quorum", replication)),
    )) {
      const rows = tableRows(output, "NodeId").sort(
        (a, b) => Number(a["NodeId"]) - Number(b["NodeId"]),
      );
      expect(rows).toMatchObject(
        voters.map(({ id, directoryId }) => ({
          NodeId: String(id),
          DirectoryId: directoryId,
          LogEndOffset: endOffset,
          Lag: "0",
          Status: id === leaderId ? "Leader" : "Follower",
        })),
      );
    }
  });

  /**
   * Writes the node's config to a file, which `kafka-metadata-quorum add-controller` requires.
   */
  const propertiesOf = async (nodeId: number) => {
    const config = await identityOf(cluster, cluster.node(nodeId));
    const lines = Object.entries(config).map(([key, value]) => `${key}=${value}`);
    const path = join(cluster.dataDir, `added-${nodeId}.properties`);
    await writeFile(path, lines.join("\n"));
    return path;
  };

  /**
   * Restarts a node with an empty disk. It returns as an observer, because its vote was tied to the
   * old directory id (rule `quorum-bootstrap`).
   */
  const wipe = async (nodeId: number) => {
    await stopCleanly(cluster.node(nodeId));
    await cluster.node(nodeId).wipeDisk();
    await startNodes([cluster.node(nodeId)]);
  };

  test("remove-controller and add-controller replace a wiped follower and re-add the leader", async () => {
    const { leaderId } = await quorum();
    const follower = must(
      NODE_IDS.find((each) => each !== leaderId),
      "a follower must exist",
    );
    for (const nodeId of [follower, leaderId]) {
      const oldDirectoryId = await directoryIdOf(nodeId);
      if (nodeId === follower) await wipe(nodeId);
      const directoryId = await directoryIdOf(nodeId);
      const others = NODE_IDS.filter((each) => each !== nodeId);
      const tools = via(must(others[0], "another node must exist"));
      const quorumTool = (...args: string[]) => tools.run("kafka-metadata-quorum", args);
      const removed = await quorumTool(
        ...["remove-controller", "--controller-id", String(nodeId)],
        ...["--controller-directory-id", oldDirectoryId],
      );
      expect(removed).toContain(`KRaft controller ${nodeId} with directory id`);
      await until(async () => {
        const { observers } = await quorum();
        return observers.some(({ replicaDirectoryId }) => replicaDirectoryId === directoryId);
      }, `node ${nodeId} is an observer`);
      const without = await status(nodeId);
      expect(without.voterIds).toEqual(others);
      // As in Kafka, the old directory id stays in the observer list for five minutes.
      expect(without.observers).toContain(directoryId);
      expect(Number(without.facts.get("LeaderId"))).not.toBe(nodeId);
      await created(`decided-without-${nodeId}`);

      const properties = await propertiesOf(nodeId);
      const added = await quorumTool("--command-config", properties, "add-controller");
      expect(added).toContain(`Added controller ${nodeId} with directory id`);
      const after = await status(nodeId);
      expect(after.voterIds).toEqual(NODE_IDS);
      expect(after.observers).not.toContain(directoryId);
      expect(after.voters).toContainEqual(expect.objectContaining({ id: nodeId, directoryId }));
      expect(directoryId === oldDirectoryId).toBe(nodeId === leaderId);
      await created(`decided-with-${nodeId}`);
    }
    const again = await via(1).result("kafka-metadata-quorum", [
      ...["--command-config", await propertiesOf(follower), "add-controller"],
    ]);
    expect(again.exitCode).toBe(1);
    expect(again.stderr).toContain("DuplicateVoterException");
    await caughtUp();
  });

  const metadataDirectoryOf = (nodeId: number) =>
    join(cluster.node(nodeId).dataDir, "__cluster_metadata-0");
  /** Returns the file names of a node's metadata snapshots, oldest first. */
  const checkpointsOf = async (nodeId: number) =>
    (await readdir(metadataDirectoryOf(nodeId)))
      .filter((name) => name.endsWith(".checkpoint"))
      .sort();

  test("kafka-dump-log decodes consistent logs and snapshots on all nodes after kills of a follower, the leader and all", async () => {
    const { leaderId } = await quorum();
    const follower = must(
      NODE_IDS.find((each) => each !== leaderId),
      "a follower must exist",
    );
    await cluster.node(follower).kill();
    await created("kept", 4);
    expect(await admin.setRetention("kept", "7200000")).toMatchObject({ kind: "done" });
    const bound = Math.max(...(await quorum()).endOffsets);
    // Write until the leader has deleted the records that the follower needs next, so that the
    // follower must fetch a snapshot.
    for (let round = 0; ; round += 1) {
      const oldest = (await checkpointsOf(leaderId)).at(-2);
      if (oldest !== undefined && Number(oldest.slice(0, 20)) > bound) break;
      await created(`gone-${round}`, 20);
      expect(await admin.remove(`gone-${round}`)).toMatchObject({ kind: "done" });
    }
    await startNodes([cluster.node(follower)]);
    await caughtUp();
    const shared = (await checkpointsOf(follower)).filter(
      (
        (names) => (name: string) =>
          names.includes(name)
      )(await checkpointsOf(leaderId)),
    );
    expect(shared).not.toEqual([]);
    for (const name of shared) {
      const [own, leaders] = await Promise.all(
        [follower, leaderId].map((nodeId) => readFile(join(metadataDirectoryOf(nodeId), name))),
      );
      expect(own!.equals(leaders!), name).toBe(true);
    }

    const active = await cluster.controller();
    await active.kill();
    await created("after-the-leader", 2);
    await startNodes([active]);
    await cluster.kill();
    await startNodes(cluster.nodes);
    await created("after-all");
    await caughtUp();
    const topics = [
      GROUP_METADATA_TOPIC,
      TRANSACTION_STATE_TOPIC,
      ...(await fetchLeaders(portOf(cluster.node(1)))).keys(),
    ].sort();
    await cluster.kill();

    const report = await dumpLog(NODE_IDS.map(metadataDirectoryOf), { decodesMetadata: true });
    expect(report.problems).toEqual([]);
    const dumps = metadataDumps(report.lines);
    expect([...dumps.keys()]).toEqual(NODE_IDS.map(metadataDirectoryOf));
    const agreed = new Map<number, string>();
    for (const dump of dumps.values()) {
      const { log, snapshots } = dump;
      expect(log.length).toBeGreaterThan(10);
      expect(snapshots.length).toBeGreaterThanOrEqual(1);
      const all = [log, ...snapshots.map(({ records }) => records)];
      expect(all.flatMap((records) => records.filter(({ type }) => type === null))).toEqual([]);
      for (const records of all) {
        const first = must(records[0], "the file must have records").offset;
        expect(records.map(({ offset }) => offset)).toEqual(records.map((_, n) => first + n));
      }
      // Epochs increase, and each one starts with a LeaderChange record.
      const begins = log.filter(({ leaderEpoch }, n) => leaderEpoch !== log[n - 1]?.leaderEpoch);
      const epochs = begins.map(({ leaderEpoch }) => leaderEpoch);
      expect(epochs).toEqual([...new Set(epochs)].sort((a, b) => a - b));
      expect(epochs.length).toBeGreaterThanOrEqual(3);
      for (const { type } of begins.slice(1)) expect(type).toBe("LeaderChange");
      for (const { offset, leaderEpoch, text } of log) {
        const line = `${leaderEpoch} ${text}`;
        expect(agreed.get(offset) ?? line).toBe(line);
        agreed.set(offset, line);
      }
      for (const { endOffset, leaderEpoch, records } of snapshots) {
        const last = log.find(({ offset }) => offset === endOffset - 1);
        if (last !== undefined) expect(leaderEpoch).toBe(last.leaderEpoch);
        const types = records.map(({ type }) => type);
        expect(types.slice(0, 3)).toEqual(["SnapshotHeader", "KRaftVersion", "KRaftVoters"]);
        expect(types.indexOf("SnapshotFooter")).toBe(types.length - 1);
      }
      // Replaying from any snapshot must yield the topics that the cluster reported.
      for (const snapshot of snapshots) {
        const replayed = replayTopics(dump, snapshot);
        expect([...replayed.keys()].sort()).toEqual(topics);
        const kept: ReplayedTopic = { partitionCount: 4, retentionMs: "7200000" };
        expect(replayed.get("kept")).toEqual(kept);
      }
    }
  });
});
