import { once } from "node:events";
import { rmSync } from "node:fs";
import { connect, createServer, type Server } from "node:net";
import { join, relative } from "node:path";
import { CommandError } from "./commands.ts";

/** Max length of a Unix socket path on macOS. libuv silently truncates longer paths. */
const MAX_PATH_BYTES = 103;
const MAX_COMMAND_LENGTH = 4_096;
/**
 * Time to wait for the greeting. A cluster process that has not sent it by then is probably
 * suspended (Ctrl-Z).
 */
const GREETING_TIMEOUT_MS = 5_000;
/**
 * Sent as soon as a client connects, to show that the cluster process is alive even if the command
 * is slow. It is whitespace, so the JSON response that follows still parses.
 */
const GREETING = "\n";

interface CommandResponse {
  readonly isOk: boolean;
  readonly text: string;
}

/**
 * A Unix socket in the data directory on which a running cluster accepts commands from other
 * terminals. Access is governed by file permissions.
 */
export class ControlSocket {
  readonly #server: Server;

  private constructor(server: Server) {
    this.#server = server;
  }

  /**
   * Starts listening. Rejects with CommandError if another cluster is already running in
   * `dataDirectory`.
   */
  static async open(
    dataDirectory: string,
    run: (words: readonly string[]) => Promise<string>,
  ): Promise<ControlSocket> {
    const path = socketPath(dataDirectory);
    if (await isAlive(path)) {
      throw new CommandError(
        `a cluster is already running in ${dataDirectory}; stop it or use another --data directory`,
      );
    }
    rmSync(path, { force: true });
    const server = createServer({ allowHalfOpen: true }, (socket) => {
      socket.write(GREETING);
      let text = "";
      socket.setEncoding("utf8").on("data", (part: string) => {
        text += part;
        if (text.length > MAX_COMMAND_LENGTH) socket.destroy();
      });
      socket.on("error", () => undefined);
      socket.once("end", () => {
        void respondTo(run, text).then((response) => socket.end(JSON.stringify(response)));
      });
    });
    server.listen(path);
    await once(server, "listening");
    return new ControlSocket(server);
  }

  close(): void {
    this.#server.close();
  }
}

async function respondTo(
  run: (words: readonly string[]) => Promise<string>,
  text: string,
): Promise<CommandResponse> {
  try {
    return { isOk: true, text: await run(wordsOf(text)) };
  } catch (error) {
    return { isOk: false, text: error instanceof Error ? error.message : String(error) };
  }
}

export function wordsOf(line: string): readonly string[] {
  return line.split(/\s+/).filter((word) => word !== "");
}

/**
 * Sends a command to the cluster running in `dataDirectory` and resolves with its output. Rejects
 * with CommandError.
 */
export async function sendCommand(
  dataDirectory: string,
  words: readonly string[],
  { timeoutMs = GREETING_TIMEOUT_MS }: { readonly timeoutMs?: number } = {},
): Promise<string> {
  const socket = connect(socketPath(dataDirectory));
  try {
    await once(socket, "connect");
  } catch {
    throw new CommandError(
      `no cluster is running in ${dataDirectory}; start one with bin/cluster, or pass its directory with --data`,
    );
  }
  socket.end(words.join(" "));
  const timeout = setTimeout(() => {
    const hint = 'if it is suspended, run "fg" in its terminal';
    socket.destroy(new CommandError(`the cluster in ${dataDirectory} is not responding; ${hint}`));
  }, timeoutMs);
  let text = "";
  try {
    for await (const part of socket.setEncoding("utf8")) {
      clearTimeout(timeout);
      text += String(part);
    }
  } finally {
    clearTimeout(timeout);
  }
  if (text.trim() === "") throw new CommandError("the cluster exited before it responded");
  const response = JSON.parse(text) as CommandResponse;
  if (!response.isOk) throw new CommandError(response.text);
  return response.text;
}

async function isAlive(path: string): Promise<boolean> {
  const socket = connect(path);
  try {
    await once(socket, "connect");
    return true;
  } catch {
    return false;
  } finally {
    socket.destroy();
  }
}

function socketPath(dataDirectory: string): string {
  const absolute = join(dataDirectory, "cluster.sock");
  const short = relative(process.cwd(), absolute);
  const path = short.length < absolute.length ? short : absolute;
  if (Buffer.byteLength(path) <= MAX_PATH_BYTES) return path;
  throw new CommandError(`the socket path ${path} is too long; use a shorter --data path`);
}
