import type { Clock } from "../../base/clock.ts";
import type { Disk, DiskFile } from "../../base/disk.ts";
import type { Connection, ConnectionListener, Net } from "../../base/net.ts";
import type { Offload } from "../../base/offload.ts";
import type { Ports } from "../../base/ports.ts";
import type { Rpc, RpcService, RpcStream, RpcStreamListener } from "../../base/rpc.ts";
import type { SimClock } from "../runtime/clock.ts";

/**
 * Pauses a simulated process. All events for the process pass through its gate. While the gate is
 * closed they queue up, and they are delivered in order when it opens.
 */
export class Gate {
  readonly #clock: SimClock;
  #waiting: (() => void)[] = [];
  #isClosed = false;
  #isDead = false;
  #hasRun = true;

  constructor(clock: SimClock) {
    this.#clock = clock;
  }

  /**
   * Whether the process needs checking: it has run since the last call, or it is paused and may be
   * falling behind. Resets the first condition.
   */
  takeActivity(): boolean {
    const hasActivity = this.#hasRun || this.#isClosed;
    this.#hasRun = false;
    return hasActivity;
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  /** Pauses the process, like SIGSTOP or a blocked event loop. */
  close(): void {
    this.#isClosed = true;
  }

  /** Resumes the process, like SIGCONT. Each queued event runs in its own tick. */
  open(): void {
    this.#isClosed = false;
    this.#passOne();
  }

  kill(): void {
    this.#isDead = true;
    this.#waiting = [];
  }

  readonly pass = (event: () => void): void => {
    if (this.#isDead) return;
    if (this.#isClosed || this.#waiting.length > 0) this.#waiting.push(event);
    else this.#run(event);
  };

  readonly later = <T>(promise: Promise<T>): Promise<T> =>
    new Promise((resolve, reject) => {
      promise.then(
        (value) => this.pass(() => resolve(value)),
        (error: unknown) =>
          this.pass(() => reject(error instanceof Error ? error : new Error(String(error)))),
      );
    });

  #passOne(): void {
    if (this.#isClosed || this.#isDead || this.#waiting.length === 0) return;
    this.#clock.schedule("io", 0, () => {
      if (this.#isClosed || this.#isDead) return;
      const event = this.#waiting.shift();
      if (event !== undefined) this.#run(event);
      this.#passOne();
    });
  }

  #run(event: () => void): void {
    this.#hasRun = true;
    event();
  }
}

/**
 * Wraps a process's ports so that `gate` can pause it and its wall clock is off by `wallOffsetMs`.
 */
export function gated(ports: Ports, gate: Gate, wallOffsetMs: () => number): Ports {
  return {
    ...ports,
    clock: gatedClock(ports.clock, gate, wallOffsetMs),
    disk: gatedDisk(ports.disk, gate),
    net: gatedNet(ports.net, gate),
    offload: gatedOffload(ports.offload, gate),
    openRpc: async (options) => gatedRpc(await ports.openRpc(options), gate),
  };
}

function gatedClock(clock: Clock, { pass }: Gate, wallOffsetMs: () => number): Clock {
  return {
    nowMs: () => clock.nowMs(),
    wallMs: () => clock.wallMs() + wallOffsetMs(),
    after: (delayMs, callback) => {
      let isCancelled = false;
      const timer = clock.after(delayMs, () =>
        pass(() => {
          if (!isCancelled) callback();
        }),
      );
      return {
        cancel: () => {
          isCancelled = true;
          timer.cancel();
        },
      };
    },
    afterPoll: (callback) => clock.afterPoll(() => pass(callback)),
  };
}

function gatedDisk(disk: Disk, { later }: Gate): Disk {
  return {
    open: async (path, options) => gatedFile(await later(disk.open(path, options)), later),
    rename: (from, to) => later(disk.rename(from, to)),
    remove: (path) => later(disk.remove(path)),
    mkdir: (path) => later(disk.mkdir(path)),
    list: (path) => later(disk.list(path)),
    syncDir: (path) => later(disk.syncDir(path)),
    statfs: (path) => later(disk.statfs(path)),
    lock: async (directory) => {
      const lock = await later(disk.lock(directory));
      return { release: () => later(lock.release()) };
    },
  };
}

function gatedFile(file: DiskFile, later: Gate["later"]): DiskFile {
  return {
    path: file.path,
    read: (target, position) => later(file.read(target, position)),
    writev: (buffers, position) => later(file.writev(buffers, position)),
    tryWritev: (buffers, position) => file.tryWritev?.(buffers, position) === true,
    datasync: () => later(file.datasync()),
    truncate: (length) => later(file.truncate(length)),
    size: () => later(file.size()),
    close: () => later(file.close()),
  };
}

function gatedOffload(offload: Offload, { later }: Gate): Offload {
  return {
    decompress: (type, bytes, maxBytes) => later(offload.decompress(type, bytes, maxBytes)),
    compress: (type, bytes, level) => later(offload.compress(type, bytes, level)),
  };
}

function gatedNet(net: Net, { pass, later }: Gate): Net {
  return {
    listen: (address, onConnection) =>
      later(
        net.listen(address, (connection) => {
          const gate = connectionGate(connection, pass);
          pass(() => onConnection(gate));
        }),
      ),
  };
}

/**
 * Wraps a connection so that its events pass through the gate, including those that arrive before
 * the process has attached a listener.
 */
function connectionGate(connection: Connection, pass: Gate["pass"]): Connection {
  let attached: ConnectionListener | null = null;
  connection.listen({
    onData: (chunk) => {
      const bytes = Buffer.from(chunk);
      pass(() => attached?.onData(bytes));
    },
    onDrain: () => pass(() => attached?.onDrain()),
    onEnd: () => pass(() => attached?.onEnd()),
    onClose: (error) => pass(() => attached?.onClose(error)),
  });
  const { remoteAddress, remotePort, localAddress, localPort } = connection;
  return {
    remoteAddress,
    remotePort,
    localAddress,
    localPort,
    get peerName() {
      return connection.peerName;
    },
    get queuedBytes() {
      return connection.queuedBytes;
    },
    listen: (listener) => void (attached = listener),
    write: (buffers, onSent) => connection.write(buffers, onSent),
    pause: () => connection.pause(),
    resume: () => connection.resume(),
    end: () => connection.end(),
    destroy: () => connection.destroy(),
  };
}

function gatedRpc(rpc: Rpc, gate: Gate): Rpc {
  return {
    listen: (address, services) => gate.later(rpc.listen(address, gatedServices(services, gate))),
    open: (address, service, opening, listener) => {
      const wrappers = gatedStream(gate);
      return wrappers.wrapStream(
        rpc.open(address, service, opening, wrappers.wrapListener(listener)),
      );
    },
  };
}

/**
 * Returns wrappers that pass one RPC stream's events through the gate. After `end` or `destroy` no
 * callback runs, not even a queued one.
 */
function gatedStream({ pass }: Gate) {
  let isOver = false;
  const unlessOver = (event: () => void): void =>
    pass(() => {
      if (!isOver) event();
    });
  return {
    wrapListener: (listener: RpcStreamListener): RpcStreamListener => ({
      onOpen: (response) => unlessOver(() => listener.onOpen?.(response)),
      onMessage: (message) => unlessOver(() => listener.onMessage(message)),
      ...(listener.onDrain && { onDrain: () => unlessOver(() => listener.onDrain?.()) }),
      onEnd: (end) => unlessOver(() => listener.onEnd(end)),
    }),
    wrapStream: (stream: RpcStream): RpcStream => ({
      remote: stream.remote,
      get queuedBytes() {
        return stream.queuedBytes;
      },
      send: (message) => stream.send(message),
      end: () => {
        isOver = true;
        stream.end();
      },
      destroy: () => {
        isOver = true;
        stream.destroy();
      },
    }),
  };
}

/**
 * Wraps RPC services so that their streams pass through the gate. Admission is decided immediately
 * even in a paused process, which would reach the same decision later.
 */
function gatedServices(
  services: ReadonlyMap<string, RpcService>,
  gate: Gate,
): ReadonlyMap<string, RpcService> {
  const gatedService =
    (service: RpcService): RpcService =>
    (opening) => {
      const admission = service(opening);
      if (admission.kind !== "admitted") return admission;
      return {
        ...admission,
        onStream: (stream) => {
          const wrappers = gatedStream(gate);
          return wrappers.wrapListener(admission.onStream(wrappers.wrapStream(stream)));
        },
      };
    };
  return new Map([...services].map(([name, service]) => [name, gatedService(service)]));
}
