import { ClusterClient, requestMetadata } from "../../../../client/cluster-client.ts";
import { ClusterError } from "../../../../client/errors.ts";
import { SUPERVISOR_CLIENT_ID } from "../../../../intercept/call.ts";
import { SHARE_GROUP_STATE_TOPIC } from "../../../../protocol/topic-names.ts";
import type { NodeView } from "../../../../server/process/parent.ts";
import type { SharePartitionKey } from "../../../../server/share/contract.ts";
import { type SupervisedNode, VIEW_TIMEOUT_MS } from "../../nodes/node.ts";

/** The ids of topics, by name. */
export type TopicIds = ReadonlyMap<string | null, SharePartitionKey["topicId"]>;

/** The ids that each broker has last reported, with the metadata offset of its view at that time. */
const reported = new WeakMap<SupervisedNode, { offset: number; ids: TopicIds }>();

/**
 * Returns the topic ids of a broker's view, or null if the broker does not respond. It sends one Metadata request for
 * each new metadata offset. Only a share coordinator's key has a topic id, so a cluster without share groups gets no request.
 */
export async function readTopicIds(node: SupervisedNode, view: NodeView): Promise<TopicIds | null> {
  if (view.partitions.every(({ topic }) => topic !== SHARE_GROUP_STATE_TOPIC)) return null;
  const last = reported.get(node);
  if (last?.offset === view.offset) return last.ids;
  const { security, ...address } = node.endpoint;
  const options = { clientId: SUPERVISOR_CLIENT_ID, security, timeoutMs: VIEW_TIMEOUT_MS };
  const client = new ClusterClient(options);
  try {
    const { topics } = await requestMetadata(client.senderTo(address), null);
    const ids = new Map(topics.map(({ name, topicId }) => [name, topicId]));
    reported.set(node, { offset: view.offset, ids });
    return ids;
  } catch (error) {
    if (error instanceof ClusterError) return null;
    throw error;
  } finally {
    client.close();
  }
}
