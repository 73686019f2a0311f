// A run empties the file of its feed or of the accepted ids, but never one that a user has written. A hidden file
// beside it identifies the file as a run's own.
import { constants, mkdir, readFile, stat, writeFile } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { ignore } from "../../../../base/ignore.ts";

/** Creates an empty file with its directory, or truncates that of an earlier run. Rejects for any other file with contents. */
export async function claimFile(path: string): Promise<void> {
  const { inUse, released, sizeBytes } = await identify(path).catch(() => NO_FILE);
  const claim = await readFile(claimPathOf(path), "utf8").catch(() => null);
  if (sizeBytes > 0 && claim !== inUse && claim !== released) {
    throw new Error(
      "the file is not empty, and no run has written it. A run empties this file first, so name another one, or delete it",
    );
  }
  await mkdir(dirname(path), { recursive: true });
  // Without O_NONBLOCK, opening a named pipe would wait for a reader.
  await writeFile(path, "", {
    flag: constants.O_WRONLY | constants.O_CREAT | constants.O_TRUNC | constants.O_NONBLOCK,
  });
  await writeFile(claimPathOf(path), (await identify(path)).inUse);
}

/** Limits the claim to the present contents. The claim of a run that is killed covers whatever the file holds. */
export async function releaseFile(path: string): Promise<void> {
  // The application may have moved the file away.
  await identify(path)
    .then(({ released }) => writeFile(claimPathOf(path), released))
    .catch(ignore);
}

const NO_FILE = { inUse: "", released: "", sizeBytes: 0 };

async function identify(path: string): Promise<typeof NO_FILE> {
  const { ino, birthtimeMs, size, mtimeMs } = await stat(path);
  return {
    inUse: `${JSON.stringify({ ino, birthtimeMs })}\n`,
    released: `${JSON.stringify({ size, mtimeMs })}\n`,
    sizeBytes: size,
  };
}

function claimPathOf(path: string): string {
  return join(dirname(path), `.${basename(path)}.holdfast`);
}
