import type { IdRecord, Position } from "../../../client/topic-read.ts";

/** A record or a row that contains an id. The copies of an id are a linked list, which for one copy is the smallest form. */
interface Copy extends Position {
  readonly checksum: number;
  readonly previous: Copy | undefined;
}

/** The positions of a traffic's ids in one reading of a topic or a sink. It does not keep the records' contents. */
export class IdTally {
  /** The offsets of the first and the last record with one of the ids, by partition. */
  readonly ranges = new Map<number, { readonly first: number; last: number }>();
  readonly #indexes: ReadonlyMap<string, number>;
  /** The last copy of each id, by its index. */
  readonly #copies: (Copy | undefined)[];

  /** `indexes` numbers the traffic's ids from 0. */
  constructor(indexes: ReadonlyMap<string, number>) {
    this.#indexes = indexes;
    this.#copies = Array.from({ length: indexes.size });
  }

  /** Adds the next record of its partition. */
  add({ partition, offset, ids, checksum }: IdRecord): void {
    for (const id of ids) {
      const index = this.#indexes.get(id);
      if (index === undefined) continue;
      this.#copies[index] = { partition, offset, checksum, previous: this.#copies[index] };
      const range = this.ranges.get(partition);
      if (range === undefined) this.ranges.set(partition, { first: offset, last: offset });
      else range.last = offset;
    }
  }

  /** Returns the records that contain an id, in the order of the reading. */
  copiesOf(id: string): readonly Copy[] {
    const copies: Copy[] = [];
    for (let copy = this.#copies[this.#indexes.get(id) ?? -1]; copy; copy = copy.previous)
      copies.push(copy);
    return copies.reverse();
  }
}

/** Returns one of each set of equal copies. */
export function distinctOf(copies: readonly Copy[]): readonly Copy[] {
  if (copies.length < 2) return copies;
  return [...new Map(copies.map((copy) => [copy.checksum, copy])).values()];
}
