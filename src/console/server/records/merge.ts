import { partitionPoint } from "../../../base/binary-search.ts";
import type { Clock } from "../../../base/clock.ts";
import { TimeSlice } from "../../../base/time-slice.ts";
import type { Marker, RecordPage, TopicRecord } from "../../api/records.ts";
import type { DecodedRecord } from "./batches.ts";
import type { Direction } from "./cursor.ts";
import { toTopicRecord } from "./format.ts";
import type { PartitionScan } from "./partition-scan.ts";

export interface MergeOptions {
  readonly direction: Direction;
  readonly limit: number;
  readonly isWhole: boolean | undefined;
  readonly matches: (record: DecodedRecord) => boolean;
  /** Carries out the scans' plans, and returns the number of bytes received. */
  readonly fetch: (scans: readonly PartitionScan[]) => Promise<number>;
}

export interface MergeResult extends Pick<RecordPage, "records" | "markers" | "scannedCount"> {
  /** The number of partitions that have records, none of which fit into the budget. */
  readonly unreadCount: number;
}

/** The bytes that one page may fetch and decompress. */
export const MAX_SCAN_BYTES = 48 * 1024 * 1024;
/** The time to find the first record of each partition, and the time to scan from there. */
const MAX_START_MS = 10_000;
const MAX_SCAN_MS = 2000;
/** A page is full when its JSON has about this many characters. */
const MAX_PAGE_LENGTH = 4 * 1024 * 1024;

/** Fills one page from the scans of several partitions, in the order of the records' timestamps. */
export class Merge {
  readonly #clock: Clock;
  /** In a test cluster, this process also injects the faults, so a scan must not block it. */
  readonly #slice: TimeSlice;
  readonly #scans: readonly PartitionScan[];
  readonly #options: MergeOptions;
  /** The scans that have a head. The one with the next record is last. */
  readonly #ready: PartitionScan[] = [];
  #spentBytes = 0;
  #endMs = 0;

  constructor(clock: Clock, scans: readonly PartitionScan[], options: MergeOptions) {
    this.#clock = clock;
    this.#slice = new TimeSlice(clock);
    this.#scans = scans;
    this.#options = options;
  }

  /** Runs the merge. Afterwards, each scan's offset is where the next page starts. */
  async run(): Promise<MergeResult> {
    const { direction, limit, isWhole, matches } = this.#options;
    const records: TopicRecord[] = [];
    const markers: Marker[] = [];
    let scannedCount = 0;
    let pageLength = 0;
    this.#endMs = this.#clock.nowMs() + MAX_START_MS;
    await this.#load(this.#scans);
    this.#endMs = this.#clock.nowMs() + MAX_SCAN_MS;
    const unreadCount = this.#scans.filter(({ need }) => need !== "nothing").length;
    for (let scan = this.#ready.pop(); scan?.head !== undefined; scan = this.#ready.pop()) {
      if (this.#slice.isOver) await this.#slice.next();
      if (matches(scan.head)) {
        records.push(toTopicRecord(scan.partition, scan.head, isWhole));
        pageLength += JSON.stringify(records.at(-1)).length;
      }
      if (scan.marker !== undefined) markers.push(scan.marker);
      scan.take();
      scannedCount += 1;
      if (records.length >= limit || pageLength >= MAX_PAGE_LENGTH) break;
      if (scan.need === "nothing") this.#maybeEnqueue(scan);
      // The partition whose next record is unknown may have the next of all, so the page ends here.
      else if (!(await this.#load([scan])) && unreadCount === 0) break;
    }
    const inOrder = <T>(list: T[]): T[] => (direction === "older" ? list.reverse() : list);
    return { records: inOrder(records), markers: inOrder(markers), scannedCount, unreadCount };
  }

  /** Gives each scan a head, as far as the budget allows, and enqueues it. Returns whether the budget sufficed. */
  async #load(scans: readonly PartitionScan[]): Promise<boolean> {
    let waiting = scans.filter(({ need }) => need !== "nothing");
    while (waiting.length > 0) {
      if (!this.#isSpent()) await this.#step(waiting, () => !this.#isSpent());
      else if (this.#scans.some((scan) => scan.hasAdvanced || scan.head !== undefined)) break;
      // Without any progress, the next page would start at the same cursor and fail in the same way.
      else await this.#step(waiting.slice(0, 1), () => true);
      waiting = waiting.filter(({ need }) => need !== "nothing");
    }
    for (const scan of scans) this.#maybeEnqueue(scan);
    return waiting.length === 0;
  }

  /** Decodes what has been fetched, or else fetches. */
  async #step(scans: readonly PartitionScan[], mayContinue: () => boolean): Promise<void> {
    const fetched = scans.filter(({ need }) => need === "decode");
    if (fetched.length === 0) this.#spentBytes += await this.#options.fetch(scans);
    for (const scan of fetched) {
      if (this.#slice.isOver) await this.#slice.next();
      if (mayContinue()) this.#spentBytes += scan.decode();
    }
  }

  #isSpent(): boolean {
    return this.#spentBytes >= MAX_SCAN_BYTES || this.#clock.nowMs() >= this.#endMs;
  }

  #maybeEnqueue(scan: PartitionScan): void {
    if (scan.head === undefined) return;
    const index = partitionPoint(this.#ready, (other) => this.#precedes(scan, other));
    this.#ready.splice(index, 0, scan);
  }

  /** Whether the head of `a` is taken before that of `b`. */
  #precedes(a: PartitionScan, b: PartitionScan): boolean {
    const order =
      Number(a.head?.timestamp) - Number(b.head?.timestamp) || a.partition - b.partition;
    return this.#options.direction === "newer" ? order < 0 : order > 0;
  }
}
