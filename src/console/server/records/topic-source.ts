import { must } from "../../../base/assert.ts";
import { ClusterError } from "../../../client/errors.ts";
import type { SendRequest } from "../../../client/send-request.ts";
import { APIS } from "../../../protocol/apis.ts";
import { errorName } from "../../../protocol/errors/kafka-error.ts";
import type { FetchResponse } from "../../../protocol/messages/01-fetch.ts";
import { nullIfFailed } from "../kafka/errors.ts";
import {
  CONSUMER_REPLICA_ID,
  FETCH_VERSION,
  listOffsets,
  type OffsetQuery,
  READ_COMMITTED,
  READ_UNCOMMITTED,
} from "../kafka/offsets.ts";
import type { PartitionScan } from "./partition-scan.ts";

/** Max size of one Fetch response, apart from a first batch that is larger. */
const MAX_RESPONSE_BYTES = 4 * 1024 * 1024;

type FetchedPartition = FetchResponse["responses"][number]["partitions"][number];

/** The requests for the records of one topic. It sends one to each leader, not to each partition. */
export class TopicSource {
  readonly topicId: string;
  readonly #topic: string;
  readonly #leaders: ReadonlyMap<number, SendRequest>;

  /** `leaders` has the partitions whose leader can be reached. Partitions of one leader share the function. */
  constructor(topic: string, topicId: string, leaders: ReadonlyMap<number, SendRequest>) {
    this.topicId = topicId;
    this.#topic = topic;
    this.#leaders = leaders;
  }

  /** Looks up an offset of each partition. Those whose leader does not report it are left out. */
  async offsets(query: OffsetQuery): Promise<ReadonlyMap<number, number>> {
    const topic = this.#topic;
    const byLeader = Map.groupBy(this.#leaders, ([, send]) => send);
    const tables = await Promise.all(
      [...byLeader].map(([send, entries]) => {
        const partitions = entries.map(([partition]) => partition);
        return listOffsets(send, [{ topic, partitions }], query).catch(nullIfFailed);
      }),
    );
    return new Map(tables.flatMap((table) => [...(table?.get(topic) ?? [])]));
  }

  /** Looks up where a leader epoch of each partition ends. Those whose leader does not report it are left out. */
  async epochEnds(
    epochs: ReadonlyMap<number, { readonly leaderEpoch: number } | null | undefined>,
  ): Promise<ReadonlyMap<number, { readonly leaderEpoch: number; readonly endOffset: number }>> {
    const wanted = [...this.#leaders].flatMap(([partition, send]) => {
      const leaderEpoch = epochs.get(partition)?.leaderEpoch;
      return leaderEpoch === undefined ? [] : { send, partition, leaderEpoch };
    });
    const responses = await Promise.all(
      [...Map.groupBy(wanted, ({ send }) => send)].map(([send, partitions]) => {
        const topics = [{ topic: this.#topic, partitions }];
        return send(APIS.offsetForLeaderEpoch, 3, { replicaId: CONSUMER_REPLICA_ID, topics }).catch(
          nullIfFailed,
        );
      }),
    );
    const ends = responses.flatMap((response) => response?.topics[0]?.partitions ?? []);
    return new Map(
      ends.filter(({ endOffset }) => endOffset >= 0).map((end) => [end.partition, end]),
    );
  }

  /** Carries out the plan of each scan, and returns the number of bytes received. */
  async fetch(scans: readonly PartitionScan[]): Promise<number> {
    const byLeader = Map.groupBy(scans, ({ partition }) => this.#leaders.get(partition));
    const sizes = await Promise.all(
      [...byLeader].flatMap(([send, led]) =>
        [...Map.groupBy(led, (scan) => scan.plan().isStable)].map(([isStable, group]) =>
          this.#fetchFrom(must(send, "a scanned partition has a leader"), group, isStable),
        ),
      ),
    );
    return sizes.reduce((sum, sizeBytes) => sum + sizeBytes, 0);
  }

  async #fetchFrom(
    send: SendRequest,
    scans: readonly PartitionScan[],
    isStable: boolean,
  ): Promise<number> {
    const partitions = scans.map((scan) => {
      const { fetchOffset, maxBytes } = scan.plan();
      return { partition: scan.partition, fetchOffset, partitionMaxBytes: maxBytes };
    });
    let results: readonly FetchedPartition[];
    try {
      const { responses } = await send(APIS.fetch, FETCH_VERSION, {
        replicaId: CONSUMER_REPLICA_ID,
        maxWaitMs: 0,
        minBytes: 0,
        maxBytes: MAX_RESPONSE_BYTES,
        isolationLevel: isStable ? READ_COMMITTED : READ_UNCOMMITTED,
        topics: [{ topic: this.#topic, partitions }],
        forgottenTopicsData: [],
      });
      results = responses.flatMap((response) => response.partitions);
    } catch (error) {
      if (!(error instanceof ClusterError)) throw error;
      for (const scan of scans) scan.fail(error.message);
      return 0;
    }
    const sizeBytes = results.reduce((sum, { records }) => sum + (records?.length ?? 0), 0);
    const byIndex = new Map(results.map((result) => [result.partitionIndex, result]));
    // A broker returns at least one batch, whatever its size, if any partition has one (KIP-74).
    for (const scan of scans) deliver(scan, byIndex.get(scan.partition), sizeBytes === 0);
    return sizeBytes;
  }
}

function deliver(
  scan: PartitionScan,
  result: FetchedPartition | undefined,
  isEmpty: boolean,
): void {
  const { endOffset, isStable } = scan.plan();
  if (result === undefined) scan.fail("the broker did not return the partition");
  else if (result.errorCode !== 0) scan.fail(`the broker returned ${errorName(result.errorCode)}`);
  else if ((isStable ? result.lastStableOffset : result.highWatermark) < endOffset) {
    scan.fail("the leader has changed");
  } else {
    const records = result.records ?? Buffer.alloc(0);
    scan.onFetched({ records, abortedTransactions: result.abortedTransactions ?? [], isEmpty });
  }
}
