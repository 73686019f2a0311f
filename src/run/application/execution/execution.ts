import type { Outcome } from "./exit.ts";
import type { TcpSocket } from "./process-table.ts";

export type Stream = "stdout" | "stderr";

/** The input and output of an execution. */
export interface ExecutionOptions {
  readonly stdin: "pipe" | "inherit" | "ignore";
  readonly onText?: (text: string, stream: Stream) => void;
  readonly onLine?: (text: string, stream: Stream) => void;
  /** Called if its processes or their sockets cannot be listed, so that a signal may miss one. */
  readonly onListingFailed?: (error: unknown) => void;
  /** Returns the client ports of the open connections that a relay has made for it. */
  readonly relayedPorts?: () => readonly number[];
}

/** The life of an instance from one start to its exit: a tree of processes, or a container. */
export interface Execution {
  /** Resolves when the main process has exited. Never rejects. */
  readonly exited: Promise<Outcome>;
  readonly hasExited: boolean;
  /** The last signal that requested the processes to exit. */
  readonly stopSignal: NodeJS.Signals | null;
  /** The client ports of all its connections that have been noticed. */
  readonly seenPorts: Set<number>;
  /** The inodes of its Unix sockets on this machine, as of the last call of `sockets`. Only Linux shows them. */
  readonly unixSockets?: readonly string[];
  /** Returns the client ports of its open connections, as the brokers see them. */
  localPorts(): Promise<readonly number[]>;
  /** Notes its client ports in `seenPorts`, and returns the TCP sockets that it has in this machine's operating system. */
  sockets(): Promise<readonly TcpSocket[]>;
  /** Resolves with whether the line has been written to stdin. */
  writeLine(line: string): Promise<boolean>;
  /** Resolves when all processes are frozen. */
  freeze(): Promise<void>;
  unfreeze(): void;
  /** Requests the processes to exit, even if they are frozen. After the first call, only SIGKILL has an effect. */
  requestStop(signal: NodeJS.Signals): void;
  /**
   * Stops all processes, kills them after `graceMs`, and reads their remaining output. Resolves with whether
   * they had to be killed. A further call can shorten the time. Call it in the end, even after an exit.
   */
  close(graceMs: number): Promise<boolean>;
}
