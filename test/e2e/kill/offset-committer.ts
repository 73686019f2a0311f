import { setTimeout as pause } from "node:timers/promises";
import { APIS } from "../../../src/protocol/apis.ts";
import type { Connection } from "../../../src/client/connection.ts";
import { connectTo } from "../../support/connect.ts";
import { retryUntilSuccess } from "../../support/until.ts";
import type { Servers } from "./servers.ts";

const GROUP = "committers";
const GROUP_TYPE = 0;
const BACKOFF_MS = 20;

/**
 * Commits the offsets 0, 1, 2, … for one partition, retrying each until it is acknowledged and
 * rediscovering the coordinator after errors.
 */
export class OffsetCommitter {
  readonly #nodes: Servers;
  readonly #topic: string;
  /** The last acknowledged offset, or -1. */
  #acked = -1;
  /** The last offset sent. It may have been committed even if no response arrived. */
  #tried = -1;
  #isOver = false;
  readonly #done: Promise<void>;

  constructor(nodes: Servers, topic: string) {
    this.#nodes = nodes;
    this.#topic = topic;
    this.#done = this.#run();
  }

  get ackedCount(): number {
    return this.#acked + 1;
  }

  stop(): void {
    this.#isOver = true;
  }

  async end(): Promise<void> {
    this.stop();
    await this.#done;
  }

  /**
   * Checks that the committed offset is the last acknowledged one or the one sent after it
   * (invariant `acked-commit-survives`).
   */
  async audit(): Promise<string[]> {
    // Retry, because the coordinator may have moved since the last commit.
    const committed = await retryUntilSuccess(() => this.#committed());
    const isRight = committed === this.#acked || committed === this.#tried;
    return isRight ? [] : [`committed ${committed}, acknowledged ${this.#acked}`];
  }

  /**
   * Fetches the committed offset, or -1 if there is none. Rejects if no coordinator is available.
   */
  async #committed(): Promise<number> {
    const client = await this.#coordinator();
    if (client === null) throw new Error("the group has no coordinator");
    try {
      const { groups } = await client.request(APIS.offsetFetch, 8, {
        groups: [
          {
            groupId: GROUP,
            memberId: null,
            memberEpoch: -1,
            topics: [{ name: this.#topic, partitionIndexes: [0] }],
          },
        ],
        requireStable: false,
      });
      const [group] = groups;
      if (group?.errorCode !== 0) throw new Error(`OffsetFetch: error ${group?.errorCode}`);
      return Number(group.topics[0]?.partitions[0]?.committedOffset ?? -1);
    } finally {
      client.close();
    }
  }

  async #run(): Promise<void> {
    let client: Connection | null = null;
    while (!this.#isOver) {
      try {
        client ??= await this.#coordinator();
        this.#tried = this.#acked + 1;
        const isDone = client !== null && (await this.#commit(client, this.#tried));
        if (isDone) {
          this.#acked += 1;
          continue;
        }
      } catch {
        // The coordinator is down.
      }
      client?.close();
      client = null;
      await pause(BACKOFF_MS);
    }
    client?.close();
  }

  async #commit(client: Connection, committedOffset: number): Promise<boolean> {
    const { topics } = await client.request(APIS.offsetCommit, 8, {
      groupId: GROUP,
      generationIdOrMemberEpoch: -1,
      memberId: "",
      groupInstanceId: null,
      topics: [
        {
          name: this.#topic,
          partitions: [
            {
              partitionIndex: 0,
              committedOffset,
              committedLeaderEpoch: -1,
              committedMetadata: null,
            },
          ],
        },
      ],
    });
    return topics[0]?.partitions[0]?.errorCode === 0;
  }

  /** Connects to the group's coordinator. Returns null if no node currently knows it. */
  async #coordinator(): Promise<Connection | null> {
    for (const nodeId of this.#nodes.runningIds) {
      const client = await connectTo(this.#nodes.portOf(nodeId)).catch(() => null);
      if (client === null) continue;
      try {
        const { coordinators } = await client.request(APIS.findCoordinator, 4, {
          keyType: GROUP_TYPE,
          coordinatorKeys: [GROUP],
        });
        const [found] = coordinators;
        if (found?.errorCode === 0) return await connectTo(found.port);
      } catch {
        // The node is being killed.
      } finally {
        client.close();
      }
    }
    return null;
  }
}
