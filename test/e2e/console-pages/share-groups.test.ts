import { expect, onTestFinished, test } from "vitest";
import { SystemClock } from "../../../src/base/clock.ts";
import { ClusterClient, requestMetadata } from "../../../src/client/cluster-client.ts";
import { startCluster } from "../../../src/index.ts";
import { APIS } from "../../../src/protocol/apis.ts";
import { hasBrowser, openUrl, WAIT_MS } from "../../support/browser.ts";
import { ConsoleClient } from "../../support/console-client.ts";
import { User } from "./user.ts";

const [ACCEPT, RELEASE, REJECT] = [1, 2, 3];
const POLL = { timeout: WAIT_MS, interval: 100 };

test.skipIf(!hasBrowser)(
  "a share group has members, start offsets, a lag and dropped records",
  async () => {
    const config = { "share.auto.offset.reset": "earliest", "share.delivery.count.limit": 2 };
    const cluster = await startCluster({
      nodes: 1,
      // The members send no heartbeats after they have joined.
      config: {
        "group.share.session.timeout.ms": 600_000,
        "group.share.max.session.timeout.ms": 600_000,
      },
      topics: { jobs: { partitions: 1 } },
      groups: { workers: { config } },
      timeoutMs: WAIT_MS,
    });
    onTestFinished(() => cluster.close());
    const api = new ConsoleClient(cluster.controlUrl);
    const produce = async (count: number) => {
      for (let index = 0; index < count; index++)
        await api.call("produce", { topic: "jobs", value: "job" });
    };
    const { hostname, port } = new URL(`kafka://${cluster.bootstrapServers}`);
    const connect = (clientId: string) => {
      const client = new ClusterClient({
        clock: new SystemClock(),
        clientId,
        security: {},
        timeoutMs: WAIT_MS,
      });
      onTestFinished(() => client.close());
      return client.senderTo({ host: hostname, port: Number(port) });
    };
    const members = { a: connect("worker-a"), b: connect("worker-b") };
    await members.a(APIS.findCoordinator, 3, { key: "workers", keyType: 0 });
    for (const [memberId, send] of Object.entries(members)) {
      let memberEpoch = 0;
      const heartbeat = async () => {
        const request = {
          groupId: "workers",
          memberId,
          memberEpoch,
          subscribedTopicNames: ["jobs"],
        };
        const response = await send(APIS.shareGroupHeartbeat, 1, request);
        if (response.errorCode === 0) ({ memberEpoch } = response);
        return response.assignment?.topicPartitions.length;
      };
      await expect.poll(heartbeat, POLL).toBe(1);
    }

    const { topicId } = (await requestMetadata(members.a, ["jobs"])).topics[0]!;
    let epoch = 0;
    const requestOf = (
      acknowledgementBatches: {
        firstOffset: bigint;
        lastOffset: bigint;
        acknowledgeTypes: number[];
      }[],
    ) => ({
      groupId: "workers",
      memberId: "a",
      shareSessionEpoch: epoch++,
      topics: [{ topicId, partitions: [{ partitionIndex: 0, acknowledgementBatches }] }],
    });
    /** Fetches the offsets from `first` on, and acknowledges each with its type. */
    const work = async (first: number, ...acknowledgeTypes: number[]) => {
      const limits = { maxWaitMs: 60_000, minBytes: 1, maxRecords: 500, batchSize: 500 };
      await members.a(APIS.shareFetch, 1, { ...requestOf([]), ...limits, forgottenTopicsData: [] });
      const lastOffset = BigInt(first + acknowledgeTypes.length - 1);
      const batch = { firstOffset: BigInt(first), lastOffset, acknowledgeTypes };
      const { responses } = await members.a(APIS.shareAcknowledge, 1, requestOf([batch]));
      expect(responses[0]?.partitions).toMatchObject([{ errorCode: 0 }]);
    };
    await produce(5);
    await work(0, ACCEPT, REJECT, RELEASE, RELEASE, RELEASE);
    await work(2, RELEASE, RELEASE, RELEASE);
    await produce(4);

    const { page, problems } = await openUrl(cluster.controlUrl);
    const user = new User(page);
    await user.visit("Topics", "jobs", "Groups");
    await user.sees(user.rows("Groups"), "workers Stable jobs share 1 2 4 3");
    await user.follow("workers");
    await user.sees(user.tile("Lag"), /^4$/);
    await user.sees(user.tile("Dropped"), /^3$/);
    await user.sees(user.tile("Rejected, no dead letter"), /^1$/);
    await user.sees(user.rows("Members"), /worker-a .* jobs \[0\] .* worker-b .* jobs \[0\]/);
    // The stored start offset is one acknowledgement late, but the lag is not.
    await user.sees(
      page.getByRole("table", { name: "Partitions" }),
      /Start offset .* jobs-0 worker-a, worker-b 2 9 4$/,
    );
    await user.sees(page.getByRole("main"), "Each node counts since its own start");
    await user.checksAccessibility();
    const node = cluster.node(1);
    expect(await (await fetch(`${node.adminUrl}/metrics`)).text()).toContain(
      'holdfast_share_group_lag{group="workers",topic="jobs",partition="0"} 4\n',
    );
    expect(problems).toEqual([]);

    await node.kill();
    await user.sees(user.tile("Dropped"), /^Unknown$/);
  },
);
