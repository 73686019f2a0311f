import { constants, type FileHandle, open } from "node:fs/promises";

/** An offset in a file, with the bytes before it. They reveal a file that has been truncated and written again. */
interface Position {
  readonly offset: number;
  readonly preceding: Buffer;
}

const START: Position = { offset: 0, preceding: Buffer.alloc(0) };
const PRECEDING_BYTES = 1024;
const CHUNK_BYTES = 256 * 1024;
const NEWLINE = 0x0a;

/** Follows the lines of a file that another process appends to. A file that does not exist is empty. */
export class LineFile {
  /** Whether another file has taken the place of one with lines, as in a log rotation. */
  wasRotated = false;
  /** Whether the old contents have changed, so that reads can no longer skip them. */
  wasRewritten = false;
  readonly #path: string;
  /** The end of the old contents. Invariant: start <= cursor <= furthest. */
  #start = START;
  #cursor = START;
  #furthest = START;
  #inode = 0;

  constructor(path: string) {
    this.#path = path;
  }

  /** Excludes the present contents from all later reads. */
  async skipContents(): Promise<void> {
    await this.#withFile(async (file) => {
      this.#start = await positionAt(file, (await file.stat()).size);
      this.#cursor = this.#furthest = this.#start;
    });
  }

  /** Makes the next read begin with the first line again. */
  rewind(): void {
    this.#cursor = this.#start;
  }

  /** Returns the text from the start of the file, with its old contents. */
  async readStart(maxBytes = Infinity): Promise<string> {
    let text = "";
    await this.#withFile(async (file) => {
      text = String(await readAt(file, 0, Math.min(maxBytes, (await file.stat()).size)));
    });
    return text;
  }

  /** Visits the new complete lines. Returns the text after the last line break, which the next read gets again. */
  async read(visit: (line: string) => void): Promise<string> {
    let rest = Buffer.alloc(0);
    await this.#withFile(async (file) => {
      const { size, ino } = await file.stat();
      await this.#restartIfRewritten(file, ino);
      let { offset } = this.#cursor;
      while (offset + rest.length < size) {
        // Growing with the incomplete line keeps the copying linear for a very long one.
        const chunk = await readAt(file, offset + rest.length, Math.max(CHUNK_BYTES, rest.length));
        if (chunk.length === 0) break;
        const bytes = Buffer.concat([rest, chunk]);
        const end = bytes.lastIndexOf(NEWLINE) + 1;
        if (end > 0) for (const line of bytes.toString("utf8", 0, end - 1).split("\n")) visit(line);
        offset += end;
        rest = bytes.subarray(end);
      }
      this.#cursor = await positionAt(file, offset);
      if (offset > this.#furthest.offset) this.#furthest = this.#cursor;
    });
    return rest.toString();
  }

  async #restartIfRewritten(file: FileHandle, inode: number): Promise<void> {
    if (!(await isUnchanged(file, this.#furthest))) {
      this.wasRotated ||= inode !== this.#inode && this.#furthest.offset > this.#start.offset;
      if (!(await isUnchanged(file, this.#start))) [this.#start, this.wasRewritten] = [START, true];
      this.#cursor = this.#furthest = this.#start;
    }
    this.#inode = inode;
  }

  async #withFile(use: (file: FileHandle) => Promise<void>): Promise<void> {
    // Without O_NONBLOCK, opening a named pipe would wait for a writer.
    const file = await open(this.#path, constants.O_RDONLY | constants.O_NONBLOCK).catch(
      (error: unknown) => {
        if (error instanceof Error && "code" in error && error.code === "ENOENT") return null;
        throw error;
      },
    );
    if (file === null) return;
    try {
      if (!(await file.stat()).isFile()) throw new Error(`${this.#path} is not a regular file`);
      await use(file);
    } finally {
      await file.close();
    }
  }
}

async function isUnchanged(file: FileHandle, { offset, preceding }: Position): Promise<boolean> {
  return (await positionAt(file, offset)).preceding.equals(preceding);
}

async function positionAt(file: FileHandle, offset: number): Promise<Position> {
  const length = Math.min(offset, PRECEDING_BYTES);
  return { offset, preceding: await readAt(file, offset - length, length) };
}

async function readAt(file: FileHandle, offset: number, length: number): Promise<Buffer> {
  const { buffer, bytesRead } = await file.read(Buffer.allocUnsafe(length), 0, length, offset);
  return buffer.subarray(0, bytesRead);
}
