/** The max number of trials for one failure. A failure that depends on timing could take any number. */
const MAX_TRIAL_COUNT = 24;

/** The items that still fail. They are minimal if the search has ended by itself, and not for lack of trials. */
export interface Shrunk<T> {
  readonly items: readonly T[];
  readonly isMinimal: boolean;
}

/**
 * Removes items from a failing sequence for as long as it still fails. The last item is the suspect, so short
 * suffixes go first. Then it removes ever smaller chunks, as in delta debugging (Zeller and Hildebrandt, 2002).
 * `fails` resolves with null to end the search.
 */
export async function shrink<T>(
  items: readonly T[],
  fails: (subset: readonly T[]) => Promise<boolean | null>,
): Promise<Shrunk<T>> {
  const shrunk = { items, isMinimal: true };
  let trialCount = 0;
  const tryOut = async (subset: readonly T[]): Promise<boolean> => {
    const hasFailed =
      shrunk.isMinimal && ++trialCount <= MAX_TRIAL_COUNT ? await fails(subset) : null;
    if (hasFailed === null) shrunk.isMinimal = false;
    if (hasFailed === true) shrunk.items = subset;
    return hasFailed === true;
  };
  for (let size = 1; size < shrunk.items.length; size *= 2) await tryOut(shrunk.items.slice(-size));
  for (let size = Math.floor(shrunk.items.length / 2); size >= 1; size = Math.floor(size / 2)) {
    for (let start = 0; start < shrunk.items.length && size < shrunk.items.length;) {
      if (!(await tryOut(shrunk.items.toSpliced(start, size)))) start += size;
    }
  }
  return shrunk;
}
