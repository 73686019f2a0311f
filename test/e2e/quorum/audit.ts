import type { Cluster } from "../../../src/index.ts";
import { APIS } from "../../../src/protocol/apis.ts";
import { portOf } from "../../support/clusters.ts";
import { connectTo } from "../../support/connect.ts";
import { until } from "../../support/until.ts";
import { WireAdmin } from "./admins.ts";
import type { Changes, TopicHistory } from "./changes.ts";

const TOPIC_RESOURCE = 2;

/** The user topics that a node reports, each with its id and its topic-level retention.ms. */
type Served = ReadonlyMap<
  string,
  { readonly topicId: string; readonly retentionMs: string | null }
>;

let markers = 0;

/**
 * Waits until every node has applied all acknowledged changes, compares its topics with the
 * history, and returns the violations.
 */
export async function auditChanges(cluster: Cluster, changes: Changes): Promise<string[]> {
  // A node that has applied this last topic has applied every earlier change (invariant
  // `applied-is-prefix`).
  const marker = `marker-${markers++}`;
  const admin = new WireAdmin(cluster, 0);
  const outcome = await admin.create(marker, 1);
  await admin.close();
  if (outcome.kind === "unknown") return [`failed to create the marker topic: ${outcome.error}`];
  const violations: string[] = [];
  const ids = new Map<string, string>();
  for (const { id: nodeId } of cluster.nodes) {
    await until(
      async () => (await served(cluster, nodeId)).has(marker),
      `node ${nodeId} has applied all changes`,
    );
    const found = await served(cluster, nodeId);
    const report = (violation: string) => violations.push(`node ${nodeId}: ${violation}`);
    for (const [topic, history] of changes.topics) {
      for (const violation of violationsOf(history, found.get(topic)))
        report(`${topic} ${violation}`);
    }
    for (const [topic, { topicId }] of found) {
      if (!changes.topics.has(topic) && !topic.startsWith("marker-"))
        report(`${topic} exists but was never created`);
      if ((ids.get(topic) ?? topicId) !== topicId)
        report(`${topic} has a different id than on other nodes`);
      ids.set(topic, topicId);
    }
  }
  if (new Set(ids.values()).size !== ids.size) violations.push("two topics have the same id");
  return violations;
}

function* violationsOf(
  { isCreated, isDeleted, isDeleteAttempted, topicId, retentionMs, maybeRetentionMs }: TopicHistory,
  found: { readonly topicId: string; readonly retentionMs: string | null } | undefined,
): Generator<string> {
  if (found === undefined) {
    if (isCreated && !isDeleteAttempted) yield "is lost";
    return;
  }
  if (isDeleted) yield "was deleted but still exists";
  if (topicId !== null && topicId !== found.topicId) yield "was created twice";
  const isRight =
    found.retentionMs === retentionMs || maybeRetentionMs.has(found.retentionMs ?? "");
  if (!isRight) yield `has retention.ms=${found.retentionMs}, not ${retentionMs}`;
}

async function served(cluster: Cluster, nodeId: number): Promise<Served> {
  const client = await connectTo(portOf(cluster.node(nodeId)));
  try {
    const { topics: all } = await client.request(APIS.metadata, 12, {
      topics: null,
      allowAutoTopicCreation: false,
      includeTopicAuthorizedOperations: false,
    });
    const topics = all.filter(({ isInternal }) => !isInternal);
    const { results } = await client.request(APIS.describeConfigs, 4, {
      resources: topics.map(({ name }) => ({
        resourceType: TOPIC_RESOURCE,
        resourceName: name!,
        configurationKeys: ["retention.ms"],
      })),
      includeSynonyms: false,
      includeDocumentation: false,
    });
    const values = new Map(
      results.map(({ resourceName, configs: [config] }) => [
        resourceName,
        config?.configSource === TOPIC_SOURCE ? config.value : null,
      ]),
    );
    return new Map(
      topics.map(({ name, topicId }) => [
        name!,
        { topicId, retentionMs: values.get(name!) ?? null },
      ]),
    );
  } finally {
    client.close();
  }
}

/** The config source DYNAMIC_TOPIC_CONFIG. */
const TOPIC_SOURCE = 1;
