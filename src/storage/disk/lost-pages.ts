/**
 * Direct I/O for the pages that a failed fsync leaves in the page cache but not on the device.
 *
 * Writing such a page again is not always enough. ext4 in Linux 6.18 leaves the extent of a failed
 * write marked as unwritten, but its cached pages count as mapped, so no later writeback clears the
 * mark. Every fsync succeeds, and the data turns into zeros when it leaves the cache. A direct write
 * consults the extent tree itself, and drops those pages.
 */
import { constants } from "node:fs";
import { type FileHandle, open } from "node:fs/promises";
import type { DiskFile } from "../../base/disk.ts";
import { codeOf, toDiskError } from "./io-queues.ts";

/** The alignment of the position and length of direct I/O. */
const BLOCK_BYTES = 4096;
const SECTOR_BYTES = 512;
/** The largest folio with 4 KiB pages. A direct write drops whole folios, so it must reach their end. */
const CHUNK_BYTES = 2 * 1024 * 1024;

/**
 * See `DiskFile.writeLostPages`. It writes only the chunks that may have a lost page, and does
 * nothing on a file system without direct I/O. Throws DiskError.
 */
export async function writeLostPages(
  file: DiskFile,
  position: number,
  endPosition: number,
): Promise<void> {
  if (process.platform !== "linux") return;
  try {
    const direct = await open(file.path, constants.O_RDWR | constants.O_DIRECT);
    try {
      await copyToDevice(file, direct, roundDown(position, BLOCK_BYTES), endPosition);
    } finally {
      await direct.close();
    }
  } catch (error) {
    if (codeOf(error) !== "EINVAL") throw toDiskError(error, "writeLostPages", file.path);
  }
}

async function copyToDevice(
  file: DiskFile,
  direct: FileHandle,
  from: number,
  to: number,
): Promise<void> {
  const fileBytes = await file.size();
  if (from >= fileBytes) return;
  const bufferBytes = Math.min(CHUNK_BYTES, roundUp(fileBytes, BLOCK_BYTES));
  const cached = allocatePageAligned(bufferBytes);
  const stored = allocatePageAligned(bufferBytes);
  const limit = Math.min(to, fileBytes);
  for (let chunk = roundDown(from, CHUNK_BYTES); chunk < limit; chunk += CHUNK_BYTES) {
    const position = Math.max(chunk, from);
    const end = Math.min(chunk + CHUNK_BYTES, fileBytes);
    const bytes = cached.fill(0).subarray(0, end - position);
    const paddedBytes = roundUp(bytes.length, BLOCK_BYTES);
    // The caller may have a copy with which to overwrite a bad sector.
    if (!(await isReadable(file.read(bytes, position)))) continue;
    const isStored =
      (await isReadable(direct.read(stored, 0, paddedBytes, position))) &&
      bytes.equals(stored.subarray(0, bytes.length));
    // An unwritten block of zeros looks stored, but the next append to it would be lost.
    if (isStored && !(end === fileBytes && isLastSectorZero(bytes))) continue;
    await writeAll(direct, cached.subarray(0, paddedBytes), position);
    // A crash here leaves trailing zeros, which a segment may have after any power loss.
    if (paddedBytes > bytes.length) await file.truncate(fileBytes);
  }
}

async function isReadable(read: Promise<unknown>): Promise<boolean> {
  try {
    await read;
    return true;
  } catch (error) {
    if (codeOf(error) === "EIO") return false;
    throw error;
  }
}

async function writeAll(direct: FileHandle, bytes: Buffer, position: number): Promise<void> {
  for (let at = 0; at < bytes.length;) {
    at += (await direct.write(bytes, at, bytes.length - at, position + at)).bytesWritten;
  }
}

function isLastSectorZero(bytes: Buffer): boolean {
  return bytes.subarray(roundDown(bytes.length - 1, SECTOR_BYTES)).every((byte) => byte === 0);
}

/** Direct I/O needs aligned memory. V8 gives a resizable buffer pages of its own. */
function allocatePageAligned(byteCount: number): Buffer {
  return Buffer.from(new ArrayBuffer(byteCount, { maxByteLength: byteCount }), 0, byteCount);
}

function roundDown(value: number, unit: number): number {
  return Math.floor(value / unit) * unit;
}

function roundUp(value: number, unit: number): number {
  return Math.ceil(value / unit) * unit;
}
