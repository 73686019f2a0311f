// The engine directory, which the archive, the wheel and the Maven artifact all carry:
//
//   bin/holdfast  the launcher
//   runtime       the Node executable and its license
//   package       the npm package, with its unbundled dependencies in node_modules
//
// It is relocatable, works read-only and has no symlinks. Only bin/holdfast and runtime/node are executable.
import { chmod, copyFile, mkdir, readdir, readFile, writeFile } from "node:fs/promises";
import { dirname, join, relative } from "node:path";
import { externalFolders } from "../external-packages.mjs";
import { packageFiles, writePublishedManifest } from "./npm.mjs";

/** Creates the engine directory. `runtime` is the result of `findRuntime`. */
export async function stageEngine(directory, runtime) {
  const dependencyFiles = await Promise.all(externalFolders().map(filesOf));
  const files = [...(await packageFiles()), ...dependencyFiles.flat()];
  const copies = [
    ["LICENSE", "LICENSE"],
    ["dist/bin/THIRD-PARTY-NOTICES.txt", "THIRD-PARTY-NOTICES.txt"],
    [runtime.license, "runtime/LICENSE"],
    [runtime.executable, "runtime/node", 0o755],
    [new URL("launcher.sh", import.meta.url), "bin/holdfast", 0o755],
    ...files.map((file) => [file, join("package", file)]),
  ];
  // Every user must be able to run the engine, whatever the umask of the build.
  const umask = process.umask(0o022);
  for (const [source, path, mode = 0o644] of copies) {
    const target = join(directory, path);
    await mkdir(dirname(target), { recursive: true });
    await copyFile(source, target);
    await chmod(target, mode);
  }
  await writePublishedManifest(join(directory, "package"));
  process.umask(umask);
  const launcher = join(directory, "bin/holdfast");
  const template = await readFile(launcher, "utf8");
  await writeFile(launcher, template.replace("@PLATFORM@", runtime.platform));
}

/** Returns the files of a dependency, without its source maps and its own dependencies. */
async function filesOf(folder) {
  const entries = await readdir(folder, { recursive: true, withFileTypes: true });
  return entries
    .filter((entry) => entry.isFile())
    .map(({ parentPath, name }) => join(parentPath, name))
    .filter((file) => !/^node_modules\/|\.map$/.test(relative(folder, file)));
}
