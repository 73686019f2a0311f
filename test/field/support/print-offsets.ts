// Usage: print-offsets.ts BOOTSTRAP_SERVERS TOPIC CLIENT_ID
// Prints the `GroupOffsets` of a topic as JSON. kcat cannot list them.
import kafkajs from "kafkajs";
import { Connection } from "../../../src/client/connection.ts";
import { APIS } from "../../../src/protocol/apis.ts";
import { retryUntilSuccess } from "../../support/until.ts";
import type { GroupOffsets } from "./topic-reader.ts";

const TIMEOUT_MS = 5_000;

const [servers, topic, clientId] = process.argv.slice(2) as [string, string, string];
const logLevel = kafkajs.logLevel.NOTHING;
const admin = new kafkajs.Kafka({ brokers: servers.split(","), clientId, logLevel }).admin();
await admin.connect();
const commits = [];
const shareGroups = [];
for (const { groupId, protocolType } of (await admin.listGroups()).groups) {
  if (protocolType === "share")
    shareGroups.push(await retryUntilSuccess(() => shareProgressOf(groupId)));
  else commits.push(await commitsOf(groupId));
}
await admin.disconnect();
const hasOffsets = (group: object): boolean => Object.keys(group).length > 0;
const offsets = {
  commits: commits.filter(hasOffsets),
  shareGroups: shareGroups.filter(hasOffsets),
};
console.info(JSON.stringify(offsets satisfies GroupOffsets));

async function commitsOf(groupId: string) {
  const [found] = await admin.fetchOffsets({ groupId, topics: [topic] });
  const entries = found!.partitions.map(
    ({ partition, offset }) => [partition, Number(offset)] as const,
  );
  return Object.fromEntries(entries.filter(([, offset]) => offset >= 0));
}

/** kafkajs has no API for share groups. Only the group's coordinator responds without an error, so each broker is tried. */
async function shareProgressOf(groupId: string) {
  const { brokers } = await admin.describeCluster();
  return Promise.any(
    brokers.map(async ({ host, port }) => {
      const connection = await Connection.open({ host, port }, { clientId, timeoutMs: TIMEOUT_MS });
      const { groups } = await connection
        .request(APIS.describeShareGroupOffsets, 1, { groups: [{ groupId, topics: null }] })
        .finally(() => connection.close());
      const group = groups[0]!;
      const partitions =
        group.topics.find(({ topicName }) => topicName === topic)?.partitions ?? [];
      const failed = [group, ...partitions].find(({ errorCode }) => errorCode !== 0);
      if (failed !== undefined)
        throw new Error(
          `Failed to describe the offsets of share group ${groupId}: error ${failed.errorCode}`,
        );
      return Object.fromEntries(
        partitions
          .filter(({ startOffset }) => startOffset >= 0)
          .map(
            ({ partitionIndex, startOffset, lag }) =>
              [partitionIndex, { startOffset, lag: lag < 0 ? null : lag }] as const,
          ),
      );
    }),
  );
}
