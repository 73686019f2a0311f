import type { ClusterClient } from "../../../../client/cluster-client.ts";
import { CommittedReader, type ReadBatch, recordsOf } from "../../../../client/committed-reader.ts";
import { ensureTopic } from "../../../../client/topic-admin.ts";
import { Deadline } from "../../../../client/wait.ts";
import { SUPERVISOR_CLIENT_ID } from "../../../../intercept/call.ts";
import { batchProducerId } from "../../../../protocol/records/batch.ts";
import type { Content } from "../../../../audit/checks/evidence/id-matcher.ts";
import type { SinkGap } from "../../../../timeline/run-events.ts";
import { type EndpointKind, parseTopic, TOPIC } from "../common/endpoint.ts";
import type { SchemaFetcher } from "./schema-fetcher.ts";
import type { InputsIn, Sink, SinkSpec, Visit } from "./sink.ts";

/** How long reads are retried. During the run, the next poll tries again. */
const POLL_TIMEOUT_MS = 50;
const FINAL_TIMEOUT_MS = 20_000;

export const TOPIC_SINK: EndpointKind<SinkSpec> = {
  ...TOPIC,
  parse: (topic) => ({
    ...parseTopic(topic),
    open: ({ connect }, schemas) =>
      new TopicSink(() => connect(SUPERVISOR_CLIENT_ID), topic, schemas),
  }),
};

/** The committed records of a topic, which need not exist yet. */
class TopicSink implements Sink {
  readonly #connect: () => ClusterClient;
  readonly #topic: string;
  readonly #schemas: SchemaFetcher;
  readonly #closed = new AbortController();
  #client: ClusterClient;
  #reader: CommittedReader;
  /** The end of the old contents. */
  #startOffsets: ReadonlyMap<number, number> = new Map();

  constructor(connect: () => ClusterClient, topic: string, schemas: SchemaFetcher) {
    this.#connect = connect;
    this.#topic = topic;
    this.#schemas = schemas;
    this.#client = connect();
    this.#reader = new CommittedReader(this.#client, topic);
  }

  async prepare(): Promise<void> {
    await this.#reader.seekToEnd(new Deadline(this.#closed.signal));
    this.#startOffsets = new Map(this.#reader.positions);
  }

  get wasMissing(): boolean {
    return this.#startOffsets.size === 0;
  }

  async create(numPartitions: number): Promise<void> {
    const topic = { name: this.#topic, numPartitions };
    await ensureTopic(this.#client, new Deadline(this.#closed.signal), topic);
  }

  async read(visit: Visit, signal: AbortSignal, mayLag = false): Promise<void> {
    // A request to a paused broker ends only with its connection.
    const abort = () => this.#client.close();
    signal.addEventListener("abort", abort);
    try {
      const deadline = new Deadline(signal, POLL_TIMEOUT_MS);
      const visitBatch = (batch: ReadBatch) => this.#visitBatch(batch, visit);
      if (mayLag) await this.#reader.follow(deadline, visitBatch);
      else await this.#reader.read(deadline, visitBatch);
    } finally {
      signal.removeEventListener("abort", abort);
    }
  }

  rewind(): void {
    // Keeping the known partitions keeps a broker with stale metadata from making the topic look empty.
    const starts = [...this.#reader.positions.keys()].map(
      (partition) => [partition, this.#startOffsets.get(partition) ?? 0] as const,
    );
    this.#reader = new CommittedReader(this.#client, this.#topic, new Map(starts));
  }

  async readFinal(visit: Visit, inputsIn: InputsIn): Promise<readonly SinkGap[]> {
    this.#client.close();
    this.#client = this.#connect();
    this.rewind();
    const deadline = () => new Deadline(this.#closed.signal, FINAL_TIMEOUT_MS);
    await this.#reader.read(deadline(), (batch) => this.#visitBatch(batch, visit));
    const inputs = inputsIn(await this.#readHidden(deadline()));
    return [
      this.#reader.hasSkippedRecords ? { kind: "deleted" } : { kind: "open-transaction", inputs },
    ];
  }

  close(): void {
    this.#closed.abort();
    this.#client.close();
  }

  /** Returns the records of other producers behind an open transaction. Its own records will never be committed. */
  async #readHidden(deadline: Deadline): Promise<Content[]> {
    const records: Content[] = [];
    const openProducerIds = new Map<number, number | null>();
    // A transaction that was open before the run is not the application's, and its first batch is not read.
    for (const [partition, offset] of this.#reader.stableOffsets)
      if (offset < (this.#startOffsets.get(partition) ?? 0)) openProducerIds.set(partition, null);
    await this.#reader.readUnstable(deadline, async (batch) => {
      const producerId = batchProducerId(batch.bytes);
      if (!openProducerIds.has(batch.partition)) openProducerIds.set(batch.partition, producerId);
      if (openProducerIds.get(batch.partition) === producerId) return;
      await this.#visitBatch(batch, (record) => void records.push(record));
    });
    return records;
  }

  async #visitBatch(batch: ReadBatch, visit: Visit): Promise<void> {
    const records = recordsOf(batch);
    await this.#schemas.fetchFor(records.flatMap(({ key, value }) => [key, value]));
    for (const { key, value, headers, offset } of records)
      visit([key, value, ...headers.map((header) => header.value)], batch.partition, offset);
  }
}
