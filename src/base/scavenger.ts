// Frees dead message buffers with minor garbage collections (scavenges), before they force a full one.
//
// V8 starts a scavenge when its young generation is full. A buffer takes only a few words there, because its bytes are
// external memory. Dead buffers therefore reach V8's limit for external memory first, and about every
// 64 MiB cost a full collection (nodejs/node#61967).
//
// Under replication, the scavenges avoid nearly all of those collections, and save a fifth of the CPU time or more.
// They do not replace HEAP_GROWTH_FLAG, without which full collections stay frequent.
//
// The heap belongs to the process, so this module has one state, and is not a port.
import { getHeapStatistics, setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { disableFastApiCalls } from "./fast-api-calls.ts";

/** The traffic after which the external memory is measured again. */
const CHECK_INTERVAL_BYTES = 1024 * 1024;
/** The growth of the external memory that starts a scavenge. */
const MAX_GROWTH_BYTES = 16 * 1024 * 1024;

/**
 * Lets the heap grow to four times its live size between full garbage collections. V8 counts short-lived message
 * buffers as heap growth, and the broker's heap is small. Without this flag, replication causes about eight full
 * collections per second, which take half of the CPU time.
 */
const HEAP_GROWTH_FLAG = "--heap-growing-percent=300";

/** The operations of V8 that a Scavenger uses. */
export interface Heap {
  externalBytes(): number;
  scavenge(): void;
}

/** Starts a scavenge whenever the external memory has grown by 16 MiB. It has no timer, so an idle process stays idle. */
export class Scavenger {
  readonly #heap: Heap;
  #uncheckedBytes = 0;
  /** The min external memory since the last scavenge. V8 frees buffers asynchronously, so the value right after one is too high. */
  #minExternalBytes = Infinity;

  constructor(heap: Heap) {
    this.#heap = heap;
  }

  onTraffic(byteCount: number): void {
    this.#uncheckedBytes += byteCount;
    if (this.#uncheckedBytes < CHECK_INTERVAL_BYTES) return;
    this.#uncheckedBytes = 0;
    const externalBytes = this.#heap.externalBytes();
    this.#minExternalBytes = Math.min(this.#minExternalBytes, externalBytes);
    if (externalBytes - this.#minExternalBytes < MAX_GROWTH_BYTES) return;
    this.#minExternalBytes = Infinity;
    this.#heap.scavenge();
  }
}

let scavenger: Scavenger | null = null;

/**
 * Turns the scavenges on for this process, and makes full collections rarer and safe. Only bin/broker does: an embedded
 * broker leaves its host's V8 alone. Call it late, because after a flag has changed, V8 rejects the precompiled code of
 * Node's own modules.
 */
export function tuneGarbageCollection(): void {
  setFlagsFromString(HEAP_GROWTH_FLAG);
  disableFastApiCalls();
  let collect: NodeJS.GCFunction | undefined;
  scavenger = new Scavenger({
    externalBytes: () => getHeapStatistics().external_memory,
    scavenge: () => (collect ??= exposeGc())?.({ type: "minor" }),
  });
}

/** Counts bytes that the process has received or is about to send, and so has allocated buffers for. */
export function countTraffic(byteCount: number): void {
  scavenger?.onTraffic(byteCount);
}

/** Returns V8's `gc` function, which only a context that is created after the flag has. */
function exposeGc(): NodeJS.GCFunction | undefined {
  setFlagsFromString("--expose-gc");
  return runInNewContext("globalThis.gc") as NodeJS.GCFunction | undefined;
}
