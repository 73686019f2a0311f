import type { DeadLetters } from "../contract.ts";

/** Max groups with counts of their own. Clients choose the group ids, and a count outlives its group. */
export const MAX_COUNTED_GROUPS = 1_000;

type CountsByCause = Record<DeadLetters["cause"], number>;

/** The numbers of records that share groups have given up on this broker without a written dead letter. */
export class DroppedRecords {
  /** The empty id, which no share group can have, stands for all groups beyond MAX_COUNTED_GROUPS. */
  readonly #byGroup = new Map<string, CountsByCause>([["", noCounts()]]);

  get byGroup(): ReadonlyMap<string, Readonly<CountsByCause>> {
    return this.#byGroup;
  }

  add(groupId: string, cause: DeadLetters["cause"], count: number): void {
    const fits = this.#byGroup.has(groupId) || this.#byGroup.size <= MAX_COUNTED_GROUPS;
    this.#byGroup.getOrInsertComputed(fits ? groupId : "", noCounts)[cause] += count;
  }
}

function noCounts(): CountsByCause {
  return { "delivery-limit": 0, rejected: 0 };
}
