import { must } from "../../../base/assert.ts";
import type { Offload } from "../../../base/offload.ts";
import type { Random } from "../../../base/random.ts";
import type { History } from "../../clients/history.ts";
import { ConnectionLostError, SimClient } from "../../clients/client.ts";
import { type Fetched, fetchOnce } from "../../clients/consumer.ts";
import { BROKER_IDS, type MatrixCluster } from "./cluster.ts";

export interface ReaderDependencies {
  readonly cluster: MatrixCluster;
  readonly random: Random;
  readonly offload: Offload;
  readonly history: History;
}

const RETRY_MS = 20;
const MAX_TRIES = 1_000;
/** A record that is refused as damaged for so long stays so: a client that wants the rest seeks past it. */
const MAX_DAMAGED_TRIES = 150;

/** All that a client can see of partition 0, by offset, up to one that is known to be there. */
export async function readTopic(
  dependencies: ReaderDependencies,
  topic: string,
  lastOffset: number,
): Promise<ReadonlyMap<number, string>> {
  const found = new Map<number, string>();
  let offset = 0;
  let damagedTries = 0;
  for (let tryCount = 0; tryCount < MAX_TRIES && offset <= lastOffset; tryCount += 1) {
    const { records, nextOffset, error } = await readFrom(dependencies, topic, offset);
    for (const record of records) found.set(record.offset, String(record.value));
    offset = nextOffset;
    damagedTries = error === "CORRUPT_MESSAGE" ? damagedTries + 1 : 0;
    if (damagedTries === MAX_DAMAGED_TRIES) offset += 1;
    if (error !== "NONE") await dependencies.cluster.sleep(RETRY_MS);
  }
  return found;
}

/** By whoever leads now. */
async function readFrom(
  { cluster, ...options }: ReaderDependencies,
  name: string,
  offset: number,
): Promise<Pick<Fetched, "records" | "nextOffset" | "error">> {
  const { topicId } = must(cluster.image.topicsByName.get(name), "the topic");
  const at = { topic: { name, topicId, partitionCount: 1 }, partitionIndex: 0, offset };
  const { clientPort } = cluster.node(cluster.leaderOf(name) ?? BROKER_IDS[0]).options;
  try {
    const client = await SimClient.connect(cluster.net, clientPort, "matrix-reader");
    try {
      return await fetchOnce(client, at, { ...options, maxWaitMs: 0 });
    } finally {
      client.close();
    }
  } catch (error) {
    if (!(error instanceof ConnectionLostError)) throw error;
    return { records: [], nextOffset: offset, error: "NETWORK_EXCEPTION" };
  }
}
