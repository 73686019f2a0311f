// More exact types for JavaScript's built-in functions than those that come with TypeScript.

interface MapConstructor {
  /** Groups items by a key, in the order of their first appearance. No group is empty. */
  groupBy<Key, T>(
    items: Iterable<T>,
    keyOf: (item: T, index: number) => Key,
  ): Map<Key, [T, ...T[]]>;
}
