import { createHash } from "node:crypto";
import net from "node:net";
import { DiskError, type DiskLock, isNotFound } from "../../base/disk.ts";
import type { Random } from "../../base/random.ts";

/** Name of the lock owner's socket. If connecting to it succeeds, the owner is alive. */
export const LOCK_NAME = ".lock";
/**
 * Matches the sockets of processes that are contending for the lock. These names are never reused.
 */
const CONTENDER = /^\.lock-[0-9a-f]{16}$/;
/** Matches the temporary name of a contender's socket, used until it is listening. */
const TEMPORARY_SOCKET = /^\.lock-[0-9a-f]{16}\.new$/;
/**
 * Size of `sun_path` without the terminating NUL on macOS; Linux has 4 bytes more. libuv silently
 * truncates longer paths.
 */
const MAX_SOCKET_PATH_BYTES = 103;
/**
 * How long to wait for another contender that neither wins, yields nor exits, for example because
 * it is suspended.
 */
const CONTENDER_TIMEOUT_MS = 5_000;

/** The file system calls that the lock protocol uses. Each one is atomic. */
export interface LockFiles {
  list(directory: string): readonly string[];
  rename(from: string, to: string): void;
  /** Removes the file, and succeeds if it is already missing. */
  unlink(path: string): void;
  /** Creates a short path that leads to the directory, and that no other user can redirect. */
  alias(directory: string): DirectoryAlias;
}

export interface DirectoryAlias {
  readonly path: string;
  close(): void;
}

/**
 * Locks a directory. The lock is a listening Unix socket, so it is released however the process
 * dies, and it is visible to other containers that mount the directory.
 *
 * A dead owner leaves a stale `.lock`, and two starting processes must not both replace it:
 * 1. Each contender listens on its own socket, and only then renames it to a visible name.
 * 2. It probes all other contenders. It yields to a live one with a smaller name. For a live one
 *    with a larger name, it waits until that one has yielded, won or died.
 * 3. It probes `.lock`. If that is alive it yields; otherwise it renames its own socket to `.lock`.
 *
 * Safety: of two contenders, at least one sees the other in step 2, because both became visible
 * before probing. So two are never past step 2 together, and a later one finds the winner in step
 * 3. Liveness: waits only go from smaller to larger names, so they cannot form a cycle, and the
 * smallest name never yields to another contender. Dead sockets can be removed at any time, since
 * names are never reused.
 *
 * Throws DiskError EBUSY if another live process holds the lock or is acquiring it.
 */
export async function takeDirectoryLock(
  dependencies: { readonly files: LockFiles; readonly random: Random },
  directory: string,
): Promise<DiskLock> {
  const { files, random } = dependencies;
  const sockets = openSocketDirectory(files, directory);
  const ownName = `${LOCK_NAME}-${random.bytes(8).toString("hex")}`;
  try {
    const own = await ContenderSocket.open(sockets, files, ownName);
    try {
      await waitForContenders(sockets, files, ownName);
      const owner = await probe(sockets, LOCK_NAME);
      if (owner === "alive") throw busy(sockets.directory);
      // If the alias has been removed meanwhile, the probes have taken live sockets for absent.
      if ((await probe(sockets, ownName)) !== "alive") throw busy(sockets.directory);
      own.becomeOwner();
      removeDead(files, sockets.directory, ownName);
      return own;
    } catch (error) {
      await own.release();
      throw error;
    }
  } finally {
    sockets.close();
  }
}

/**
 * Locks a directory that cannot hold a socket, such as a Windows drive in WSL. The lock is a socket
 * in Linux's abstract namespace, so it is the same for every user and every TMPDIR, and leaves no
 * file. Other machines and containers do not see it. Throws DiskError EBUSY if it is taken.
 */
export async function takeLocalLock(realPath: string): Promise<DiskLock> {
  // Such a drive usually ignores case, and a real path keeps the caller's spelling.
  const hash = createHash("sha256").update(realPath.toLowerCase()).digest("hex");
  // The name fills `sun_path`. Earlier builds lock this name, so with another one, two nodes could open one directory.
  const name = `\0holdfast-lock-${hash}`.padEnd(108, "-");
  const server = net.createServer((connection) => connection.destroy()).unref();
  await listen(server, name, realPath).catch((error: unknown) => {
    throw error instanceof DiskError && error.code === "EADDRINUSE" ? busy(realPath) : error;
  });
  return { release: () => new Promise((resolve) => server.close(() => resolve())) };
}

interface SocketDirectory {
  readonly directory: string;
  /** Returns a path to `name` in the directory that is short enough for a Unix socket. */
  socketPath(name: string): string;
  close(): void;
}

function openSocketDirectory(files: LockFiles, directory: string): SocketDirectory {
  const longestName = `${LOCK_NAME}-0123456789abcdef.new`;
  const isShort = Buffer.byteLength(`${directory}/${longestName}`) <= MAX_SOCKET_PATH_BYTES;
  const alias = isShort ? null : files.alias(directory);
  return {
    directory,
    socketPath: (name) => `${alias?.path ?? directory}/${name}`,
    close: () => alias?.close(),
  };
}

/**
 * This process's listening socket. It is renamed from a temporary name to a contender's name, and
 * then to `.lock`.
 */
class ContenderSocket implements DiskLock {
  readonly #server: net.Server;
  readonly #connections: Set<net.Socket>;
  readonly #files: LockFiles;
  readonly #directory: string;
  #name: string;
  #isReleased = false;

  private constructor(
    server: net.Server,
    connections: Set<net.Socket>,
    files: LockFiles,
    directory: string,
    name: string,
  ) {
    this.#server = server;
    this.#connections = connections;
    this.#files = files;
    this.#directory = directory;
    this.#name = name;
  }

  static async open(
    sockets: SocketDirectory,
    files: LockFiles,
    name: string,
  ): Promise<ContenderSocket> {
    const connections = new Set<net.Socket>();
    const server = net.createServer((connection) => {
      connections.add(connection);
      connection.on("error", () => connection.destroy());
      connection.on("close", () => connections.delete(connection));
      connection.resume();
    });
    // The file appears at bind(), before listen(). A probe in between would take this contender for
    // dead.
    const temporaryName = `${name}.new`;
    await listen(server, sockets.socketPath(temporaryName), sockets.directory);
    const own = new ContenderSocket(server, connections, files, sockets.directory, temporaryName);
    try {
      own.#moveTo(name);
    } catch (error) {
      await own.release();
      // A process that won the lock has removed our socket while it still had its temporary name.
      throw isNotFound(error) ? busy(sockets.directory) : error;
    }
    return own;
  }

  becomeOwner(): void {
    this.#moveTo(LOCK_NAME);
    // Disconnect the contenders that are waiting for this one. They probe `.lock` next.
    for (const connection of this.#connections) connection.destroy();
    this.#server.removeAllListeners("connection");
    this.#server.on("connection", (connection) => {
      connection.on("error", () => connection.destroy());
      connection.destroy();
    });
    this.#server.unref();
  }

  async release(): Promise<void> {
    if (this.#isReleased) return;
    this.#isReleased = true;
    // Unlink before closing: once the socket is closed, another process may take over the name.
    this.#files.unlink(`${this.#directory}/${this.#name}`);
    for (const connection of this.#connections) connection.destroy();
    await new Promise<void>((resolve) => {
      this.#server.close(() => resolve());
    });
  }

  #moveTo(name: string): void {
    this.#files.rename(`${this.#directory}/${this.#name}`, `${this.#directory}/${name}`);
    this.#name = name;
  }
}

function listen(server: net.Server, path: string, directory: string): Promise<void> {
  return new Promise((resolve, reject) => {
    // Once listening, a failed accept (EMFILE) is harmless: the kernel has already completed the
    // connect.
    server.on("error", (error: NodeJS.ErrnoException) => {
      reject(new DiskError(error.code ?? "EIO", directory, "lock", { cause: error }));
    });
    server.listen({ path, exclusive: true }, resolve);
  });
}

async function waitForContenders(
  sockets: SocketDirectory,
  files: LockFiles,
  ownName: string,
): Promise<void> {
  const others = files
    .list(sockets.directory)
    .filter((name) => CONTENDER.test(name) && name !== ownName)
    .sort();
  for (const name of others) {
    const isSmaller = name < ownName;
    const state = isSmaller ? await probe(sockets, name) : await waitUntilGone(sockets, name);
    if (state === "alive") throw busy(sockets.directory);
    if (state === "dead") files.unlink(`${sockets.directory}/${name}`);
  }
}

type Liveness = "alive" | "dead" | "absent";

/**
 * Checks whether a process is listening on the socket. An unexpected error counts as alive, to be
 * safe.
 */
function probe(sockets: SocketDirectory, name: string): Promise<Liveness> {
  return new Promise((resolve) => {
    const socket = net.connect({ path: sockets.socketPath(name) });
    socket.once("connect", () => {
      resolve("alive");
      socket.destroy();
    });
    socket.on("error", (error) => resolve(livenessAfter(error)));
  });
}

/**
 * Waits for the socket's listener to go away. Returns "alive" if it is still there after the
 * timeout.
 */
function waitUntilGone(sockets: SocketDirectory, name: string): Promise<Liveness> {
  return new Promise((resolve) => {
    const socket = net.connect({ path: sockets.socketPath(name) });
    let isConnected = false;
    socket.once("connect", () => {
      isConnected = true;
    });
    socket.on("error", (error: NodeJS.ErrnoException) => {
      // A reset means that the listener has gone, even if it is reported before the connect event.
      if (!isConnected && error.code !== "ECONNRESET") resolve(livenessAfter(error));
    });
    socket.once("close", () => resolve("absent"));
    socket.setTimeout(CONTENDER_TIMEOUT_MS, () => {
      resolve("alive");
      socket.destroy();
    });
    socket.resume();
  });
}

function livenessAfter(error: NodeJS.ErrnoException): Liveness {
  if (error.code === "ENOENT") return "absent";
  return error.code === "ECONNREFUSED" ? "dead" : "alive";
}

/** Removes the temporary sockets of contenders that were killed before they became visible. */
function removeDead(files: LockFiles, directory: string, ownName: string): void {
  for (const name of files.list(directory)) {
    if (TEMPORARY_SOCKET.test(name) && !name.startsWith(ownName))
      files.unlink(`${directory}/${name}`);
  }
}

/** Returns the error for a directory that another process has locked. */
export function busy(directory: string): DiskError {
  return new DiskError("EBUSY", directory, "lock (directory is in use by another process)");
}
