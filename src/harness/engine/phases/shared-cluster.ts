// Tells the run's own work from that of other clients, on a cluster that Holdfast has not started.
import type { GroupMembersEvent } from "../../timeline/run-events.ts";
import type { StartOffset } from "../../timeline/job.ts";
import { groupBy } from "../../../base/group-by.ts";
import type { ClusterClient } from "../../../client/cluster-client.ts";
import type { LagScope, RecordPositions } from "../../../client/group-lag.ts";
import { Deadline } from "../../../client/wait.ts";
import { APIS } from "../../../protocol/apis.ts";
import type { GroupTraffic, Traffic } from "../../checks/traffic.ts";

const DESCRIBE_TIMEOUT_MS = 2_000;

interface Member {
  readonly memberId: string;
  readonly clientId: string;
  readonly clientHost: string;
}

/** The part of a shared cluster that belongs to one run. */
export class SharedCluster {
  /** The records of the feed, if it writes to a topic. */
  readonly #fed: RecordPositions | null;
  #startOffsets = new Map<string, readonly StartOffset[]>();

  constructor(fed: RecordPositions | null) {
    this.#fed = fed;
  }

  /** Takes the offsets at which the run begins. Call it before the application starts. */
  begin(startOffsets: readonly StartOffset[]): void {
    this.#startOffsets = new Map(groupBy(startOffsets, ({ topic }) => topic));
  }

  /**
   * Returns the records that count as the lag of the application's groups. With a topic feed, a topic that only other
   * clients write to holds none of the run's work.
   */
  lagScope({ writtenTopics }: Pick<Traffic, "writtenTopics">): LagScope {
    return {
      // The old records of a partition that had no leader cannot be told from the new ones.
      startOffsetsOf: (topic) =>
        new Map(
          this.#startOffsets
            .get(topic)
            ?.map(({ partition, offset }) => [partition, offset ?? Infinity]),
        ),
      recordsOf: (topic) => {
        if (this.#fed === null || topic === this.#fed.topic) return this.#fed;
        return writtenTopics.has(topic) ? null : { topic, partitions: [], offsets: [] };
      },
    };
  }
}

/** Resolves with the members of a group, or with null if it is not stable or cannot be described now. */
export async function stableMembersOf(
  client: ClusterClient,
  group: GroupTraffic,
  signal: AbortSignal,
): Promise<GroupMembersEvent["members"] | null> {
  if (group.memberIds.size === 0) return null;
  const described = await describe(client, group, signal).catch(() => undefined);
  if (described?.groupState !== "Stable") return null;
  return described.members.map(({ memberId, clientId, clientHost }) => ({
    memberId,
    client: `${clientId} at ${clientHost.replace(/^\//, "")}`,
  }));
}

function describe(client: ClusterClient, { name, apis }: GroupTraffic, signal: AbortSignal) {
  return client.withCoordinator<
    { readonly groupState: string; readonly members: readonly Member[] } | undefined
  >(new Deadline(signal, DESCRIBE_TIMEOUT_MS), { type: "group", key: name }, async ({ send }) => {
    const options = { includeAuthorizedOperations: false };
    const { groups } = apis.has("ConsumerGroupHeartbeat")
      ? await send(APIS.consumerGroupDescribe, 0, { groupIds: [name], ...options })
      : await send(APIS.describeGroups, 5, { groups: [name], ...options });
    return groups[0];
  });
}
