import type { Connection, ConnectionListener, OnSent } from "../../../../src/base/net.ts";

/** An in-memory Connection whose client side is driven by the test. */
export class MemoryConnection implements Connection {
  readonly remoteAddress = "10.0.0.7";
  readonly remotePort = 50_000;
  readonly localAddress = "10.0.0.1";
  readonly localPort = 9092;
  peerName: string | null = null;
  /** The bytes that the broker has written, one buffer per write. */
  readonly written: Buffer[] = [];
  isPaused = false;
  isEnded = false;
  isDestroyed = false;
  /** The result of `write`. Set it to false to simulate a client that does not read. */
  isWritable = true;
  /** The written bytes that have not been sent yet. */
  queuedBytes = 0;
  #listener: ConnectionListener | null = null;
  #unsent: OnSent[] = [];

  listen(listener: ConnectionListener): void {
    this.#listener = listener;
  }

  write(buffers: readonly Uint8Array[], onSent: OnSent = () => undefined): boolean {
    this.written.push(Buffer.concat(buffers));
    if (this.isWritable) onSent();
    else this.#unsent.push(onSent);
    return this.isWritable;
  }

  pause(): void {
    this.isPaused = true;
  }

  resume(): void {
    this.isPaused = false;
  }

  end(): void {
    this.isEnded = true;
  }

  destroy(): void {
    if (this.isDestroyed) return;
    this.isDestroyed = true;
    this.#haveSent(new Error("destroyed"));
    this.#listener!.onClose(null);
  }

  /** Simulates the client sending data. */
  send(...chunks: readonly Buffer[]): void {
    for (const chunk of chunks) this.#listener!.onData(chunk);
  }

  /** Simulates the client reading all pending data. */
  drain(): void {
    this.isWritable = true;
    this.#haveSent();
    this.#listener!.onDrain();
  }

  /** Simulates the client closing its side. */
  endInput(): void {
    this.#listener!.onEnd();
  }

  #haveSent(error: Error | null = null): void {
    for (const onSent of this.#unsent.splice(0)) onSent(error);
  }

  /** Everything written so far, as text. */
  get text(): string {
    return Buffer.concat(this.written).toString();
  }
}

/** Adds the size prefix to a frame's content. */
export function frame(content: string | Buffer): Buffer {
  const body = Buffer.from(content);
  const size = Buffer.alloc(4);
  size.writeInt32BE(body.length);
  return Buffer.concat([size, body]);
}
