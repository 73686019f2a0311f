// The self-contained archive, which is the engine directory as a tarball, and the source maps that it leaves out.
import { execFile } from "node:child_process";
import { readdir } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { promisify } from "node:util";

export async function buildArchive({ engineDirectory, outputDirectory }) {
  const name = basename(engineDirectory);
  const path = join(outputDirectory, `${name}.tar.gz`);
  await writeTarball(path, dirname(engineDirectory), [name]);
  return [path];
}

/** Extracted in the package's directory, the maps make the broker's stack traces point into the sources. */
export async function buildSourceMaps({ outputDirectory, version }) {
  const maps = (await readdir("dist/bin")).filter((name) => name.endsWith(".map"));
  const path = join(outputDirectory, `holdfast-${version}-source-maps.tar.gz`);
  await writeTarball(
    path,
    ".",
    maps.map((name) => `dist/bin/${name}`),
  );
  return [path];
}

/** Writes the `entries` of `directory` to a tarball, with GNU tar or with macOS's bsdtar. */
async function writeTarball(path, directory, entries) {
  // When root extracts a tarball, the files get the recorded owner, which must not be the user id of the build.
  // GNU tar has no --uid, and older versions of bsdtar have no --owner.
  const { stdout } = await promisify(execFile)("tar", ["--version"]);
  const owner = stdout.startsWith("bsdtar") ? ["--uid=0", "--gid=0"] : ["--owner=0", "--group=0"];
  const flags = [...owner, "--numeric-owner", "--no-xattrs"];
  await promisify(execFile)("tar", ["-czf", path, ...flags, "-C", directory, ...entries], {
    // Keeps macOS from adding a "._" file for each file with metadata.
    env: { ...process.env, COPYFILE_DISABLE: "1" },
  });
}
