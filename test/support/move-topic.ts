import { cp, readFile, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";

/** Checkpoint files in the log directory that may hold one line for the partition. */
const CHECKPOINTS = [
  "log-start-offset-checkpoint",
  "recovery-point-offset-checkpoint",
  "cleaner-offset-checkpoint",
];

/** A partition to copy from one log directory to another. */
export interface TopicMove {
  /**
   * Source log directory. Source and destination each belong to a stopped Kafka or Holdfast broker.
   */
  readonly from: string;
  readonly to: string;
  readonly topic: string;
  readonly partition: number;
  /** The topic's id in the destination cluster. */
  readonly topicId: string;
  /** Whether the source broker was shut down cleanly. */
  readonly isClean: boolean;
}

/**
 * Copies a partition directory into another cluster's topic of the same name, following the steps
 * in docs/broker/mirroring.md.
 */
export async function moveTopic(move: TopicMove): Promise<void> {
  const name = `${move.topic}-${move.partition}`;
  const target = join(move.to, name);
  await rm(target, { recursive: true, force: true });
  await cp(join(move.from, name), target, { recursive: true });
  const metadata = `version: 0\ntopic_id: ${move.topicId}`;
  await writeFile(join(target, "partition.metadata"), metadata);
  for (const name of CHECKPOINTS) await copyCheckpointEntry(move, name);
  if (!move.isClean) await rm(join(move.to, ".kafka_cleanshutdown"), { force: true });
}

async function copyCheckpointEntry(
  { from, to, topic, partition }: TopicMove,
  checkpoint: string,
): Promise<void> {
  const isOwn = (line: string): boolean => line.startsWith(`${topic} ${partition} `);
  const carried = (await entriesOf(join(from, checkpoint))).filter(isOwn);
  const kept = (await entriesOf(join(to, checkpoint))).filter((line) => !isOwn(line));
  const entries = [...kept, ...carried];
  await writeFile(
    join(to, checkpoint),
    ["0", String(entries.length), ...entries].map((line) => `${line}\n`).join(""),
  );
}

async function entriesOf(path: string): Promise<string[]> {
  try {
    const [, count, ...lines] = (await readFile(path, "utf8")).split("\n");
    // Holdfast encodes a checksum as trailing whitespace on the last line. Drop it, since the file
    // is about to change.
    return lines.slice(0, Number(count)).map((line) => line.trimEnd());
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return [];
    throw error;
  }
}
