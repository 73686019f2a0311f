/**
 * The kinds of files. `harmless` explains why a flip in such a file may go unnoticed, or is null if
 * it must be detected.
 */
const KINDS: readonly {
  readonly name: string;
  readonly pattern: RegExp;
  readonly harmless: string | null;
}[] = [
  {
    name: "deleted files",
    pattern: /\.deleted$/,
    harmless: "the file is never opened, and the next start removes it",
  },
  {
    name: "metadata log",
    pattern: /__cluster_metadata-0\/\d{20}\.log$/,
    harmless: null,
  },
  {
    name: "other metadata log files",
    pattern: /__cluster_metadata-0\/(?!quorum-state|\d{20}\.log)/,
    harmless: "derived from the log, which is fully validated at every start",
  },
  {
    name: "quorum-state",
    pattern: /quorum-state$/,
    harmless: "a flip in the checksum field's name leaves the other fields intact",
  },
  { name: ".log", pattern: /\.log$/, harmless: null },
  {
    name: ".index",
    pattern: /\.index$/,
    harmless: "an entry is used only if the batch that it points to confirms it",
  },
  {
    name: ".timeindex",
    pattern: /\.timeindex$/,
    harmless: "an entry is used only if the batch that it points to confirms it",
  },
  {
    name: ".txnindex",
    pattern: /\.txnindex$/,
    harmless: "its entries are rebuilt from the batches; only the file's existence matters",
  },
  {
    name: ".snapshot",
    pattern: /\.snapshot$/,
    harmless: "it has a checksum, and can be rebuilt from an older snapshot and the batches",
  },
  {
    name: "leader-epoch-checkpoint",
    pattern: /leader-epoch-checkpoint$/,
    harmless: "it has a checksum, and can be rebuilt from the batches",
  },
  { name: "partition.metadata", pattern: /partition\.metadata$/, harmless: null },
  {
    name: "offset checkpoints",
    pattern: /-offset-checkpoint$/,
    harmless: null,
  },
  {
    name: "meta.properties",
    pattern: /meta\.properties$/,
    harmless: "a flip in the prefix of the checksum comment leaves the properties intact",
  },
  {
    name: "clean shutdown marker",
    pattern: /\.kafka_cleanshutdown$/,
    harmless: "a wrong or missing epoch makes the shutdown count as unclean, which is safe",
  },
];

export function kindOf(path: string): string {
  const kind = KINDS.find(({ pattern }) => pattern.test(path));
  if (kind === undefined) throw new Error(`Unknown kind of file: ${path}`);
  return kind.name;
}

/** Returns why a flip in this kind of file may go unnoticed, or null if it must be detected. */
export function harmlessReason(name: string): string | null {
  return KINDS.find((kind) => kind.name === name)?.harmless ?? null;
}
