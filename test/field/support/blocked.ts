// The truth about invalid inputs, from their own bytes.

/** A record of the input topic. An invalid one has no id. */
export interface FedRecord {
  readonly partition: string;
  readonly id: string | null;
}

/**
 * Returns the ids that may be waiting behind an invalid record. If the last input of its partition has not arrived,
 * the application is stuck there, and the end of every partition may be waiting too.
 */
export function heldUpIds(
  records: readonly FedRecord[],
  hasArrived: (id: string) => boolean,
): Set<string> {
  const waiting = new Map<string, string[]>();
  for (const { partition, id } of records) {
    if (id === null) continue;
    if (hasArrived(id)) waiting.delete(partition);
    else waiting.set(partition, [...(waiting.get(partition) ?? []), id]);
  }
  const isStuck = records.some(({ partition, id }) => id === null && waiting.has(partition));
  return new Set(isStuck ? [...waiting.values()].flat() : []);
}
