// Builds the wheel of packages/python, with the engine inside.
import { execFile } from "node:child_process";
import { copyFile, mkdtemp, readdir, readFile, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { BuildError } from "./build-error.mjs";

const PACKAGE = fileURLToPath(new URL("../../packages/python", import.meta.url));

/** Resolves with the wheel's path, as a list. Needs `python3` with pip, which fetches the build backend. */
export async function buildWheel({ engineDirectory, outputDirectory, platform }) {
  const env = {
    ...process.env,
    HOLDFAST_ENGINE_DIRECTORY: engineDirectory,
    HOLDFAST_WHEEL_PLATFORM: await platformTagOf(platform, join(engineDirectory, "runtime/node")),
    PYTHONDONTWRITEBYTECODE: "1",
  };
  // The backend chooses the file name, in which it normalizes the version.
  const directory = await mkdtemp(join(tmpdir(), "holdfast-wheel-"));
  try {
    const pip = ["-m", "pip", "wheel", "--no-deps", "--wheel-dir", directory, PACKAGE];
    await promisify(execFile)("python3", pip, { env }).catch((cause) => {
      const reason = cause.stderr || cause.message;
      throw new BuildError(`Cannot build the wheel, which needs python3 with pip: ${reason}`, {
        cause,
      });
    });
    const [name] = await readdir(directory);
    await copyFile(join(directory, name), join(outputDirectory, name));
    return [join(outputDirectory, name)];
  } finally {
    await rm(directory, { recursive: true, force: true });
  }
}

/** Returns the tag of the oldest system on which the runtime starts, so that pip rejects older ones. */
async function platformTagOf(platform, runtime) {
  const isArm = platform.endsWith("-arm64");
  // Node 26 needs macOS 13.5, and a tag can name only a major version.
  if (platform.startsWith("darwin-")) return `macosx_14_0_${isArm ? "arm64" : "x86_64"}`;
  const symbolVersions = (await readFile(runtime, "latin1")).matchAll(/\0GLIBC_2\.(\d+)/g);
  const minors = Array.from(symbolVersions, ([, minor]) => Number(minor));
  if (minors.length === 0) {
    throw new BuildError(
      "Cannot build the wheel with a Node without glibc: use one from nodejs.org.",
    );
  }
  return `manylinux_2_${Math.max(...minors)}_${isArm ? "aarch64" : "x86_64"}`;
}
