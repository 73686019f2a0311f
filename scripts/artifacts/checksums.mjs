import { createHash } from "node:crypto";
import { readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { join, relative } from "node:path";

/** Writes SHA256SUMS, for `sha256sum --check`, over the given files and folders of `directory`. Returns its path. */
export function writeChecksums(directory, paths) {
  const lines = [...new Set(paths.flatMap(filesAt))].sort().map((file) => {
    const checksum = createHash("sha256").update(readFileSync(file)).digest("hex");
    return `${checksum}  ${relative(directory, file)}\n`;
  });
  const path = join(directory, "SHA256SUMS");
  writeFileSync(path, lines.join(""));
  return path;
}

function filesAt(path) {
  if (!statSync(path).isDirectory()) return [path];
  return readdirSync(path).flatMap((name) => filesAt(join(path, name)));
}
