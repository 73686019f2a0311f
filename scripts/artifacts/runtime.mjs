// The Node runtime that the artifacts carry is the one that builds them.
import { existsSync, readFileSync, realpathSync } from "node:fs";
import { join } from "node:path";
import { BuildError } from "./build-error.mjs";

const PLATFORMS = ["linux-x64", "linux-arm64", "darwin-x64", "darwin-arm64"];
const REMEDY = "build with an official Node from nodejs.org, as nvm and actions/setup-node install";

/** The locations of Node's license, relative to the executable: in the official downloads, and in NodeSource's. */
const LICENSE_PATHS = ["../../LICENSE", "../../share/doc/nodejs/LICENSE"];

/**
 * Returns `{ platform, version, executable, license }` of a Node process, where the last two are paths. Throws if
 * its executable would not run on another machine of the same platform.
 */
export function findRuntime(node = process) {
  const isMusl = node.platform === "linux" && !node.report.getReport().header.glibcVersionRuntime;
  const platform = `${node.platform}-${node.arch}${isMusl ? "-musl" : ""}`;
  if (!PLATFORMS.includes(platform)) {
    throw new BuildError(
      `There are no artifacts for ${platform}; build on one of ${PLATFORMS.join(", ")} (on Windows, in WSL).`,
    );
  }
  const executable = realpathSync(node.execPath);
  const libraries = sharedLibrariesOf(node.config.variables);
  if (libraries.length > 0) {
    throw new BuildError(
      `${executable} needs shared libraries that other machines lack (${libraries.join(", ")}); ${REMEDY}.`,
    );
  }
  const license = LICENSE_PATHS.map((path) => join(executable, path)).find(isNodeLicense);
  if (license === undefined) {
    throw new BuildError(`${executable} was installed without its LICENSE file; ${REMEDY}.`);
  }
  return { platform, version: node.versions.node, executable, license };
}

/** Returns the libraries that Node was configured to link dynamically, as Debian, Homebrew and conda do. */
function sharedLibrariesOf(variables) {
  const libraries = Object.keys(variables)
    .filter((name) => /^node_shared(_|$)/.test(name) && String(variables[name]) === "true")
    .map((name) => name.slice("node_shared_".length) || "libnode");
  return variables.icu_gyp_path?.endsWith("icu-system.gyp") ? [...libraries, "icu"] : libraries;
}

/** Under a shared prefix such as /usr/local, a file named LICENSE may belong to another program. */
function isNodeLicense(path) {
  return existsSync(path) && readFileSync(path, "utf8").startsWith("Node.js is licensed");
}
