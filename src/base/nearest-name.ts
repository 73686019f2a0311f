import leven from "leven";

/** Returns the one of `names` whose spelling is most like that of `given`, or null if none is close. */
export function nearestName(given: string, names: readonly string[]): string | null {
  const [nearest] = names
    .map((name) => ({ name, distance: leven(given, name) }))
    .sort((a, b) => a.distance - b.distance);
  const maxDistance = Math.min(given.length / 2, Math.max(2, given.length / 4));
  return nearest !== undefined && nearest.distance <= maxDistance ? nearest.name : null;
}
