/** The max number of runs for one failure. A failure that depends on timing could take any number. */
const MAX_TRIAL_COUNT = 24;

/**
 * Removes items from a failing sequence for as long as it still fails, and resolves with the rest. The last item
 * is the suspect, so short suffixes go first. Then it removes ever smaller chunks, as in delta debugging (Zeller
 * and Hildebrandt, 2002). `fails` resolves with null to end the search.
 */
export async function shrink<T>(
  items: readonly T[],
  fails: (subset: readonly T[]) => Promise<boolean | null>,
): Promise<readonly T[]> {
  let [current, trialCount] = [items, 0];
  const tryOut = async (subset: readonly T[]): Promise<boolean> => {
    if (trialCount >= MAX_TRIAL_COUNT) return false;
    const hasFailed = await fails(subset);
    trialCount = hasFailed === null ? MAX_TRIAL_COUNT : trialCount + 1;
    if (hasFailed === true) current = subset;
    return hasFailed === true;
  };
  for (let size = 1; size < current.length; size *= 2) await tryOut(current.slice(-size));
  for (let size = Math.floor(current.length / 2); size >= 1; size = Math.floor(size / 2)) {
    for (let start = 0; start < current.length && size < current.length;) {
      if (!(await tryOut(current.toSpliced(start, size)))) start += size;
    }
  }
  return current;
}
