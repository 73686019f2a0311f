import { must } from "../base/assert.ts";
import { APIS } from "../protocol/apis.ts";
import type { NewRecord } from "../protocol/records/batch-builder.ts";
import { checked } from "./checked.ts";
import type { ClusterClient } from "./cluster-client.ts";
import { PartitionProducer } from "./producer.ts";
import type { SendRequest } from "./send-request.ts";
import { Deadline, sleep } from "./wait.ts";

/** A transaction on one partition. */
export interface Transaction {
  readonly transactionalId: string;
  readonly topic: string;
  readonly partition: number;
  readonly records: readonly NewRecord[];
  /** How long it stays open after the write. */
  readonly openMs: number;
  readonly isCommitted: boolean;
}

/** The coordinator aborts a transaction after this time, if its producer has died. */
const TRANSACTION_TIMEOUT_MS = 15_000;

/** Resolves with the offset of the first record when the transaction has ended. If the write fails, it aborts and rejects. */
export async function writeTransaction(
  client: ClusterClient,
  { transactionalId, topic, partition, records, openMs, isCommitted }: Transaction,
  signal: AbortSignal,
): Promise<number> {
  const coordinator = { type: "transaction", key: transactionalId } as const;
  const ask = <T extends { readonly errorCode: number }>(
    request: (send: SendRequest) => Promise<T | undefined>,
  ): Promise<T> =>
    client.withCoordinator(new Deadline(signal), coordinator, async ({ send }) =>
      checked(await request(send)),
    );
  const { producerId, producerEpoch } = await ask((send) =>
    send(APIS.initProducerId, 4, { transactionalId, transactionTimeoutMs: TRANSACTION_TIMEOUT_MS }),
  );
  const owner = { transactionalId, producerId, producerEpoch };
  await ask(async (send) => {
    const { resultsByTopicV3AndBelow: topics } = await send(APIS.addPartitionsToTxn, 3, {
      transactions: [],
      v3AndBelowTransactionalId: transactionalId,
      v3AndBelowProducerId: producerId,
      v3AndBelowProducerEpoch: producerEpoch,
      v3AndBelowTopics: [{ name: topic, partitions: [partition] }],
    });
    return { errorCode: topics[0]?.resultsByPartition[0]?.partitionErrorCode ?? -1 };
  });
  let committed = false;
  try {
    const producer = new PartitionProducer(client, { topic, partition }, signal, owner);
    const [offset] = await Promise.all(records.map((record) => producer.send(record)));
    await sleep(openMs, signal);
    committed = isCommitted;
    return must(offset, "a transaction has a record");
  } finally {
    await ask((send) => send(APIS.endTxn, 3, { ...owner, committed }));
  }
}
