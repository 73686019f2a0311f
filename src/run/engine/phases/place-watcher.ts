import type { Liveness } from "../../../audit/checks/liveness/liveness.ts";
import { Starts } from "../../../audit/checks/processes/starts.ts";
import { SystemClock } from "../../../base/clock.ts";
import type { PlacesEvent, RunEvent } from "../../../timeline/run-events.ts";
import type { EventReader, EventSink } from "../../../timeline/writer.ts";
import {
  countersOf,
  DescriptorTables,
  hasTmpfsChanged,
  type StorageCounters,
  syncFileSystems,
  unixSockets,
  worksInWatchedFileSystem,
} from "../../application/execution/process-storage.ts";
import { type SocketCache, socketsFromProc } from "../../application/execution/process-table.ts";
import type { Application } from "../../application/processes/application.ts";

/** Short enough to see a connection to PostgreSQL that is opened for one statement. A sample takes about 0.1 ms. */
const SAMPLE_MS = 5;
/** How often the watch may begin in the baseline. A first input makes an application load modules, and write their caches. */
const MAX_BEGIN_COUNT = 5;
const MAX_LOOKUP_COUNT = 10;
const NO_USE: StorageCounters = { writtenBytes: 0, childFaults: 0 };

const clock = new SystemClock();

type Place = PlacesEvent["hidden"];

export interface PlaceWatcherDependencies {
  readonly timeline: EventSink;
  readonly application: Pick<Application, "pids">;
  readonly liveness: Pick<Liveness, "wait" | "deliveries" | "places">;
  /** Returns the ports of the brokers, the relays and the control API. */
  readonly ownPorts: () => readonly number[];
  /** The directories to which the run and its cluster write. */
  readonly ownPaths: readonly string[];
}

/**
 * Records whether the application uses a file, a server or another program, in which it could keep an input without the
 * run's knowledge. It ignores what a process does while it starts, because that has no input yet. It needs Linux.
 *
 * Linux counts no write to a page that is already dirty, and none to tmpfs. So the watch begins with `sync`, and tmpfs is
 * searched before a wait ends early. On ext4 without a journal, the first read of a file in a day counts as a write.
 */
export class PlaceWatcher implements EventReader {
  readonly #dependencies: PlaceWatcherDependencies;
  readonly #starts = new Starts();
  readonly #startMs = clock.wallMs();
  readonly #oldUnixConnections = unixSockets().accepted;
  readonly #counters = new Map<number, StorageCounters>();
  readonly #descriptors = new DescriptorTables();
  readonly #sockets: SocketCache = new Map();
  readonly #ownPorts = new Set<number>();
  /** The inodes of the sockets at the last lookup, and of those that it has not found. */
  #seen: ReadonlySet<string> = new Set();
  #unknown: ReadonlySet<string> = new Set();
  /** The number of lookups in a row that have left a socket unknown. */
  #lookupCount = 0;
  #searchedWait: Liveness["wait"] = null;
  #beginCount = 0;
  #needsSync = true;
  #isSyncing = false;
  #isWatching = false;
  #isOver = false;

  constructor(dependencies: PlaceWatcherDependencies) {
    this.#dependencies = dependencies;
  }

  read(event: RunEvent): void {
    this.#starts.read(event);
    if (event.kind !== "phase") return;
    if (event.phase === "baseline") this.#sampleLater();
    else if (event.phase === "stopping") this.#isOver = true;
  }

  #sampleLater(): void {
    clock.after(SAMPLE_MS, () => {
      if (this.#isOver || this.#dependencies.liveness.places.isHopeless) return;
      const hidden = this.#findInProcesses() ?? this.#findInTmpfs();
      if (hidden !== null) this.#record(hidden);
      else if (this.#needsSync && !this.#isSyncing && this.#starts.open.size === 0) this.#sync();
      this.#sampleLater();
    });
  }

  #record(hidden: Place): void {
    const { timeline, liveness } = this.#dependencies;
    if (this.#isWatching) timeline.append({ kind: "places", hidden });
    [this.#isWatching, this.#needsSync] = [false, true];
    const mayBeginAgain = liveness.deliveries.isInBaseline && this.#beginCount < MAX_BEGIN_COUNT;
    this.#isOver ||= hidden !== "file" || !mayBeginAgain;
  }

  #sync(): void {
    [this.#needsSync, this.#isSyncing] = [false, true];
    syncFileSystems((hasSynced) => {
      this.#isSyncing = false;
      if (!hasSynced) this.#record("file");
      if (this.#isOver || this.#needsSync || this.#isWatching) return;
      this.#isWatching = true;
      this.#dependencies.timeline.append({ kind: "places", hidden: null });
    });
    this.#beginCount += 1;
  }

  #findInProcesses(): Place {
    const instances = [...this.#dependencies.application.pids];
    const used = instances.flatMap(([name, pids]) => this.#usedByInstance(name, pids));
    const working = instances.flatMap(([name, pids]) => (this.#starts.open.has(name) ? [] : pids));
    const descriptors = working.map((pid) => this.#descriptors.of(pid));
    const inodes = new Set(descriptors.flatMap(({ sockets }) => sockets));
    if (this.#hasHiddenServer(working, inodes)) return "server";
    if (used.includes("program")) return "program";
    return used.includes("file") || descriptors.some(({ isWriting }) => isWriting) ? "file" : null;
  }

  #usedByInstance(name: string, pids: readonly number[]): Place[] {
    const places = pids.flatMap((pid) => this.#usedSinceLastSample(pid));
    const start = this.#starts.open.get(name);
    if (start === undefined) return places;
    // The run learns of a Fetch request late, so it ignores only the writes before the first request of any kind.
    if (start.hasConnected) return places.filter((place) => place === "file");
    this.#needsSync ||= places.includes("file");
    return [];
  }

  #usedSinceLastSample(pid: number): Place[] {
    const last = this.#counters.get(pid) ?? NO_USE;
    const now = countersOf(pid);
    if (now === null) return [];
    this.#counters.set(pid, now);
    const hasWritten = now.writtenBytes > last.writtenBytes || now.writtenBytes === Infinity;
    return [hasWritten ? "file" : null, now.childFaults > last.childFaults ? "program" : null];
  }

  /** A socket is in no table until it connects, so it is looked up again. If it has closed by then, it may have led anywhere. */
  #hasHiddenServer(pids: readonly number[], inodes: ReadonlySet<string>): boolean {
    const added = [...inodes.difference(this.#seen).union(this.#unknown)];
    if (added.length === 0) return false;
    const listeners = socketsFromProc(pids, this.#sockets).filter(({ remote }) => remote === null);
    this.#unknown = new Set(added).difference(this.#sockets);
    this.#seen = inodes;
    this.#lookupCount = this.#unknown.size === 0 ? 0 : this.#lookupCount + 1;
    for (const port of this.#dependencies.ownPorts()) this.#ownPorts.add(port);
    return added.some((inode) => {
      const socket = this.#sockets.get(inode);
      if (socket === undefined) return this.#lookupCount > MAX_LOOKUP_COUNT;
      if (socket === null) return this.#mayLeadToServer(inode);
      const isServerEnd = listeners.some(({ localPort }) => localPort === socket.localPort);
      return !isServerEnd && !this.#ownPorts.has(socket.remote?.port ?? 0);
    });
  }

  /** A Unix socket is harmless if it is still open, and no server has had a new connection since the run began. */
  #mayLeadToServer(inode: string): boolean {
    const { all, accepted } = unixSockets();
    return !all.has(inode) || !accepted.isSubsetOf(this.#oldUnixConnections);
  }

  #findInTmpfs(): Place {
    const { application, liveness, ownPaths } = this.#dependencies;
    const { wait } = liveness;
    if (wait === null || wait.provenAtMs === Infinity || wait === this.#searchedWait) return null;
    this.#searchedWait = wait;
    const isWatched = [...application.pids.values()].flat().every(worksInWatchedFileSystem);
    return isWatched && !hasTmpfsChanged(this.#startMs, ownPaths) ? null : "file";
  }
}
