/** Probe cases in which Holdfast responds differently from Kafka. */
export interface KnownDifference {
  /**
   * The first cell of the table row in docs/reference/differences.md that explains the difference.
   */
  readonly row: string;
  /** Matches the names of the affected cases. */
  readonly cases: RegExp;
  /** Matches the part of the responses that may differ. If absent, the whole response may. */
  readonly part?: RegExp;
}

/** Deliberate differences. */
export const DELIBERATE: readonly KnownDifference[] = [
  { row: "Supported `metadata.version` levels", cases: /^features\/\w+ metadata\.version$/ },
  {
    row: "`kraft.version`",
    cases: /^features\/finalized kraft\.version$|^nodes\/(add|remove) a voter$/,
  },
  {
    row: "ListOffsets for the max timestamp",
    cases: /^offsets after the deletion\/.* max timestamp of records-0$/,
  },
  {
    row: "Broker-level `min.insync.replicas`",
    cases: /^create\/.*response for /,
    part: /min\.insync\.replicas=1 \w+/g,
  },
  { row: "Broker-level `min.insync.replicas`", cases: /^configs\/.*: min\.insync\.replicas$/ },
  { row: "`holdfast.*` configs", cases: /^configs\/broker: holdfast\./ },
  {
    row: "`controller.quorum.fetch.max.bytes`",
    cases: /^configs\/broker: controller\.quorum\.fetch\.max\.bytes$/,
  },
  { row: "`queued.max.request.bytes`", cases: /^configs\/broker: queued\.max\.request\.bytes$/ },
];

/**
 * Differences caused by features that are not implemented yet. Remove an entry when its cases match
 * Kafka.
 */
export const PENDING: readonly KnownDifference[] = [
  { row: "Unregistering a controller (KIP-1312)", cases: /^nodes\/unregister a controller/ },
  {
    row: "Streams groups (KIP-1071)",
    cases: /^streams groups\/|^features\/(finalized|supported) streams\.version$/,
  },
  { row: "Delegation tokens", cases: /^tokens\// },
];
