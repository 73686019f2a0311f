import type { Clock } from "../../base/clock.ts";
import type { Disk, DiskFile } from "../../base/disk.ts";
import type { Logger } from "../../base/logger.ts";
import type { Connection, Net } from "../../base/net.ts";
import type { Offload } from "../../base/offload.ts";
import type { Ports } from "../../base/ports.ts";
import type { Random } from "../../base/random.ts";
import type { OpenRpc, Rpc, RpcStream, RpcStreamListener } from "../../base/rpc.ts";
import type { Trace, TraceValue } from "./trace.ts";

/** Wraps the ports so that every call, result and event is added to the trace. */
export function traced(ports: Ports, trace: Trace): Ports {
  return {
    clock: tracedClock(ports.clock, trace),
    disk: tracedDisk(ports.disk, trace),
    net: tracedNet(ports.net, trace),
    random: tracedRandom(ports.random, trace),
    offload: tracedOffload(ports.offload, trace),
    logger: tracedLogger(ports.logger, trace),
    openRpc: tracedOpenRpc(ports.openRpc, trace),
  };
}

function tracedClock(clock: Clock, trace: Trace): Clock {
  return {
    nowMs: () => traceValue(trace, "nowMs", clock.nowMs()),
    wallMs: () => traceValue(trace, "wallMs", clock.wallMs()),
    after: (delayMs, callback) => {
      trace.add("after", delayMs);
      const timer = clock.after(delayMs, () => {
        trace.add("timer", delayMs);
        callback();
      });
      return {
        cancel: () => {
          trace.add("cancel", delayMs);
          timer.cancel();
        },
      };
    },
    afterPoll: (callback) => {
      trace.add("afterPoll");
      clock.afterPoll(() => {
        trace.add("polled");
        callback();
      });
    },
  };
}

function tracedDisk(disk: Disk, trace: Trace): Disk {
  return {
    open: async (path, options) => {
      const { create, truncate } = options ?? {};
      const file = await traceCall(
        trace,
        () => disk.open(path, options),
        "open",
        path,
        create,
        truncate,
      );
      return tracedFile(file, trace);
    },
    rename: (from, to) => traceCall(trace, () => disk.rename(from, to), "rename", from, to),
    remove: (path) => traceCall(trace, () => disk.remove(path), "remove", path),
    mkdir: (path) => traceCall(trace, () => disk.mkdir(path), "mkdir", path),
    list: async (path) => {
      const names = await traceCall(trace, () => disk.list(path), "list", path);
      trace.add("names", ...names);
      return names;
    },
    syncDir: (path) => traceCall(trace, () => disk.syncDir(path), "syncDir", path),
    statfs: async (path) => {
      const space = await traceCall(trace, () => disk.statfs(path), "statfs", path);
      trace.add("space", space.totalBytes, space.usableBytes);
      return space;
    },
    lock: async (directory) => {
      const lock = await traceCall(trace, () => disk.lock(directory), "lock", directory);
      return { release: () => traceCall(trace, () => lock.release(), "release", directory) };
    },
  };
}

function tracedFile(file: DiskFile, trace: Trace): DiskFile {
  const { path } = file;
  return {
    path,
    read: async (target, position) => {
      const bytes = await traceCall(
        trace,
        () => file.read(target, position),
        "read",
        path,
        position,
      );
      trace.add("bytes", target.subarray(0, bytes));
      return bytes;
    },
    writev: (buffers, position) =>
      traceCall(trace, () => file.writev(buffers, position), "writev", path, position, ...buffers),
    tryWritev: (buffers, position) => {
      const isWritten = file.tryWritev?.(buffers, position) === true;
      if (isWritten) trace.add("tryWritev", path, position, ...buffers);
      return isWritten;
    },
    datasync: () => traceCall(trace, () => file.datasync(), "datasync", path),
    truncate: (length) => traceCall(trace, () => file.truncate(length), "truncate", path, length),
    size: () => traceCall(trace, () => file.size(), "size", path),
    close: () => traceCall(trace, () => file.close(), "close", path),
  };
}

function tracedNet(net: Net, trace: Trace): Net {
  return {
    listen: async (address, onConnection) => {
      const start = () =>
        net.listen(address, (connection) => {
          trace.add("connection", connection.remotePort, connection.localPort);
          onConnection(tracedConnection(connection, trace));
        });
      const listener = await traceCall(trace, start, "listen", address.host, address.port);
      trace.add("bound", listener.port);
      return {
        host: listener.host,
        port: listener.port,
        close: () => traceCall(trace, () => listener.close(), "unlisten", listener.port),
      };
    },
  };
}

function tracedConnection(connection: Connection, trace: Trace): Connection {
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
      return traceValue(trace, "queued", connection.queuedBytes);
    },
    listen: (listener) => {
      trace.add("listening", remotePort);
      connection.listen({
        onData: (chunk) => {
          trace.add("data", remotePort, chunk);
          listener.onData(chunk);
        },
        onDrain: () => {
          trace.add("drain", remotePort);
          listener.onDrain();
        },
        onEnd: () => {
          trace.add("ended", remotePort);
          listener.onEnd();
        },
        onClose: (error) => {
          trace.add("closed", remotePort, error?.message);
          listener.onClose(error);
        },
      });
    },
    write: (buffers, onSent) => {
      trace.add("write", remotePort, ...buffers);
      return traceValue(trace, "written", connection.write(buffers, onSent));
    },
    pause: () => {
      trace.add("pause", remotePort);
      connection.pause();
    },
    resume: () => {
      trace.add("resume", remotePort);
      connection.resume();
    },
    end: () => {
      trace.add("end", remotePort);
      connection.end();
    },
    destroy: () => {
      trace.add("destroy", remotePort);
      connection.destroy();
    },
  };
}

function tracedRandom(random: Random, trace: Trace): Random {
  return {
    uint32: () => traceValue(trace, "uint32", random.uint32()),
    bytes: (length) => {
      const bytes = random.bytes(length);
      trace.add("random", bytes);
      return bytes;
    },
    fork: (name) => {
      trace.add("fork", name);
      return tracedRandom(random.fork(name), trace);
    },
  };
}

function tracedOffload(offload: Offload, trace: Trace): Offload {
  return {
    decompress: async (type, bytes, maxBytes) => {
      const decompress = () => offload.decompress(type, bytes, maxBytes);
      const decompressed = await traceCall(trace, decompress, "decompress", type, bytes, maxBytes);
      trace.add("decompressed", decompressed);
      return decompressed;
    },
    compress: async (type, bytes, level) => {
      const compress = () => offload.compress(type, bytes, level);
      const compressed = await traceCall(
        trace,
        compress,
        "compress",
        type,
        bytes,
        level ?? "default",
      );
      trace.add("compressed", compressed);
      return compressed;
    },
  };
}

/**
 * Traces only the level and message of a log entry. Its fields may hold errors, whose stacks
 * contain machine-specific paths.
 */
function tracedLogger(logger: Logger, trace: Trace): Logger {
  const tracedLevel =
    (level: "debug" | "info" | "warn" | "error" | "fatal") =>
    (fields: object, message: string): void => {
      trace.add("log", level, message);
      logger[level](fields, message);
    };
  return {
    debug: tracedLevel("debug"),
    info: tracedLevel("info"),
    warn: tracedLevel("warn"),
    error: tracedLevel("error"),
    fatal: tracedLevel("fatal"),
    child: (fields) => tracedLogger(logger.child(fields), trace),
  };
}

function traceValue<T extends TraceValue>(trace: Trace, name: string, value: T): T {
  trace.add(name, value);
  return value;
}

/** Traces an asynchronous call when it starts, and its outcome when it settles. */
async function traceCall<T>(
  trace: Trace,
  call: () => Promise<T>,
  name: string,
  ...values: readonly TraceValue[]
): Promise<T> {
  trace.add(name, ...values);
  try {
    const result = await call();
    trace.add(name, "done", values[0], typeof result === "number" ? result : null);
    return result;
  } catch (error) {
    trace.add(name, "failed", values[0], error instanceof Error ? error.message : String(error));
    throw error;
  }
}

/** Wraps the inter-node RPC port so that every call, event and message is added to the trace. */
export function tracedOpenRpc(openRpc: OpenRpc, trace: Trace): OpenRpc {
  return async (options) => {
    trace.add("openRpc", options.tls !== null);
    return tracedRpc(await openRpc(options), trace);
  };
}

function tracedRpc(rpc: Rpc, trace: Trace): Rpc {
  return {
    listen: async (address, services) => {
      trace.add("rpc listen", address.host, address.port, ...services.keys());
      const traced = [...services].map(([name, service]) => {
        const admit: typeof service = (opening) => {
          trace.add("rpc opening", name, opening.remote, opening.bytes);
          const admission = service(opening);
          if (admission.kind !== "admitted") {
            trace.add("rpc rejected", admission.kind === "rejected" ? admission.message : "");
            return admission;
          }
          const onStream = (stream: RpcStream): RpcStreamListener =>
            tracedListener(admission.onStream(tracedStream(stream, trace)), trace);
          trace.add("rpc admitted", admission.response);
          return { ...admission, onStream };
        };
        return [name, admit] as const;
      });
      const listener = await rpc.listen(address, new Map(traced));
      trace.add("rpc bound", listener.port);
      const { host, port } = listener;
      return {
        host,
        port,
        close: () => {
          trace.add("rpc unlisten", port);
          return listener.close();
        },
      };
    },
    open: (address, service, opening, listener) => {
      trace.add("rpc open", address.host, address.port, service, opening);
      return tracedStream(
        rpc.open(address, service, opening, tracedListener(listener, trace)),
        trace,
      );
    },
  };
}

function tracedListener(listener: RpcStreamListener, trace: Trace): RpcStreamListener {
  return {
    onOpen: (response) => {
      trace.add("rpc opened", response);
      listener.onOpen?.(response);
    },
    onMessage: (message) => {
      trace.add("rpc message", message);
      listener.onMessage(message);
    },
    ...(listener.onDrain && {
      onDrain: () => {
        trace.add("rpc drain");
        listener.onDrain?.();
      },
    }),
    onEnd: (end) => {
      trace.add("rpc end", end.kind, end.message);
      listener.onEnd(end);
    },
  };
}

function tracedStream(stream: RpcStream, trace: Trace): RpcStream {
  const { remote } = stream;
  return {
    remote,
    get queuedBytes() {
      const { queuedBytes } = stream;
      trace.add("rpc queued", queuedBytes);
      return queuedBytes;
    },
    send: (message) => {
      trace.add("rpc send", remote, message);
      stream.send(message);
    },
    end: () => {
      trace.add("rpc close", remote);
      stream.end();
    },
    destroy: () => {
      trace.add("rpc destroy", remote);
      stream.destroy();
    },
  };
}
