// The dependencies that are not bundled, because they load files of their own or are loaded by path.
// The npm package depends on only these, and the Docker image and the engine directory carry only these.
import { execFileSync } from "node:child_process";

export const EXTERNAL_PACKAGES = ["@node-rs/crc32", "crc-32", "lz4-napi", "uplot"];

/** Returns the installed folders of the external packages and of their dependencies, direct and indirect. */
export function externalFolders() {
  const selectors = EXTERNAL_PACKAGES.map((name) => `:root > [name="${name}"]`);
  const query = selectors.flatMap((selector) => [selector, `${selector} *`]).join(", ");
  const installed = JSON.parse(execFileSync("npm", ["query", query], { encoding: "utf8" }));
  return installed
    // npm skips the native code of other platforms, but some of its versions ignore `libc`.
    .filter(({ libc = ["glibc"] }) => libc.includes("glibc"))
    .map(({ location }) => location);
}
