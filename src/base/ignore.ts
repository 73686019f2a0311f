/** A callback that does nothing, for a result that is not needed or an error reported elsewhere. */
export function ignore(): void {
  // Intentionally empty.
}
