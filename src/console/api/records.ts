// Reading and writing records.

/** The error for a query that cannot be read. A page takes its query from its address. */
export const DAMAGED_LINK = "This link is damaged. Check the fields, and press Search.";

/**
 * A request for records. One call scans a limited number of bytes for a limited time, so with a filter it
 * may return few records or none, and a cursor with which to go on.
 *
 * - To browse, start at `"newest"` or `"oldest"`, and pass the page's `older` or `newer` cursor.
 * - To tail, start at `"newest"`, then keep passing the latest `tail`.
 */
export interface RecordQuery {
  readonly topic: string;
  /** Default: all partitions. */
  readonly partition?: number | undefined;
  /**
   * Where to read. `"newest"` reads backward from the end, and the others read forward. An offset applies to
   * each selected partition. A cursor needs the `topic` and `partition` of the call that returned it.
   */
  readonly from:
    | "newest"
    | "oldest"
    | { readonly offset: number }
    | { readonly timestampMs: number }
    | { readonly cursor: string }
    | { readonly tail: Tail };
  /** The max number of records, up to 500. Default: 50. */
  readonly limit?: number | undefined;
  readonly filter?: RecordFilter | undefined;
  /**
   * With `"read_committed"`, the result is what such a consumer sees. With `"read_uncommitted"`, the
   * default, it also has aborted records, the records of open transactions, and transaction markers.
   */
  readonly isolation?: "read_committed" | "read_uncommitted" | undefined;
  /** Whether to return records in full, however large they are. Default: false. */
  readonly isWhole?: boolean | undefined;
}

/** The state of a tail, with a position for each selected partition. */
export interface Tail {
  readonly topicId: string;
  /** Opaque, like a cursor, and a few bytes for each partition. */
  readonly positions: string;
}

/**
 * A record matches if it contains each text that is not empty, ignoring case: as UTF-8, or as the table shows it, such as in hex.
 * The hex digits of a whole key or value always match.
 */
export interface RecordFilter {
  readonly key?: string | undefined;
  /** Searched in the headers, written as `name=value, name=value`. */
  readonly header?: string | undefined;
  /** Searched in the key, the value and the headers. */
  readonly text?: string | undefined;
}

/** The result of a {@link RecordQuery}. */
export interface RecordPage {
  /** Oldest first, in either direction: by offset within a partition, and by timestamp between them. */
  readonly records: readonly TopicRecord[];
  /** The scanned markers after the last stable offset, oldest first, whatever the filter. They decide `"pending"` records. */
  readonly markers: readonly Marker[];
  /** The cursor for the records before the scanned range. Null if there are none. */
  readonly older: string | null;
  /** The cursor for the records after the scanned range, including those that are yet to be written. */
  readonly newer: string;
  readonly tail: Tail;
  /** By partition, the offset at which this page starts. It replaces what a tail has returned from there on. */
  readonly startOffsets: Readonly<Record<number, number | null>>;
  /** A notice for each log that begins after the requested offset, or has been truncated or replaced since the tail's previous page. */
  readonly losses: readonly string[];
  /** Whether there are records after the scanned range now. If not, a tail should wait before it calls again. */
  readonly hasNewer: boolean;
  /** The number of records that were compared with the filter. */
  readonly scannedCount: number;
  /** One sentence for each reason why records may be missing, such as a partition without a leader. */
  readonly warnings: readonly string[];
}

/** A record, or a transaction marker. */
export interface TopicRecord {
  readonly partition: number;
  readonly offset: number;
  readonly timestampMs: number;
  readonly key: Payload | null;
  readonly value: Payload | null;
  /** Whether a part is left out: of the key, the value or a header, or the headers after the first 100. */
  readonly isTruncated: boolean;
  readonly headers: readonly { readonly name: string; readonly value: Payload | null }[];
  readonly compression: "none" | "gzip" | "snappy" | "lz4" | "zstd";
  /** Null unless the producer is idempotent or transactional. */
  readonly producerId: number | null;
  /**
   * The outcome of the record's transaction, or null if it has none. `"pending"` is a record at or after
   * the last stable offset, whose outcome only a later marker reveals. A marker has no key or value.
   */
  readonly transaction:
    | "committed"
    | "aborted"
    | "pending"
    | "commit-marker"
    | "abort-marker"
    | null;
}

/** The end of a producer's transaction in one partition. */
export interface Marker extends Pick<TopicRecord, "partition" | "offset" | "producerId"> {
  readonly outcome: "committed" | "aborted";
  /** The last stable offset when the marker was read. It decides no record below that, whose own marker is not listed. */
  readonly lastStableOffset: number;
}

/** A key or value. It comes from a producer, so a page must show it as text only. */
export interface Payload {
  /** `"utf8"` if the bytes are valid UTF-8 without control characters other than tabs and line breaks. */
  readonly encoding: "utf8" | "hex";
  readonly data: string;
  /** The size of the whole key or value. */
  readonly sizeBytes: number;
  /** Whether `data` holds only the first 16 KiB. */
  readonly isTruncated: boolean;
}

/** A record to produce. Its JSON may take up to 2 MiB. */
export interface NewRecord {
  readonly topic: string;
  /** Default: the partition that Java's producer chooses for the key, or the next in turn without a key. */
  readonly partition?: number | undefined;
  /** Default: null. */
  readonly key?: string | null | undefined;
  /** Null is a tombstone. */
  readonly value: string | null;
  readonly headers?: readonly { readonly name: string; readonly value: string }[] | undefined;
  /** The encoding of `key`. Default: "utf8". */
  readonly keyEncoding?: "utf8" | "hex" | undefined;
  /** The encoding of `value`. Default: "utf8". */
  readonly encoding?: "utf8" | "hex" | undefined;
  /** Default: "all". */
  readonly acks?: "all" | 1 | undefined;
}

/** The position at which the leader has appended a record. */
export interface ProducedRecord {
  readonly partition: number;
  readonly offset: number;
}
