/**
 * Returns the sentence that tells a user why Holdfast cannot run on this operating system or runtime, or null if it can.
 * Windows lacks the signals, process groups and directory fsyncs on which faults and durability rest. Bun imitates Node
 * only in part, and no broker is tested on it. The min version of Node is that of `engines` in package.json, about which npm
 * only warns. Before 26.10, `node:zlib` can accept a truncated zstd frame, or read only the first of several.
 */
export function whyPlatformIsUnsupported(): string | null {
  if ("bun" in process.versions)
    return "Holdfast does not run on Bun: use Node, also for the tests that start a cluster.";
  const [major = 0, minor = 0] = process.versions.node.split(".").map(Number);
  if (major < 26 || (major === 26 && minor < 10))
    return `Holdfast does not run on Node ${process.versions.node}: use Node 26.10 or later.`;
  if (process.platform !== "win32") return null;
  return "Holdfast does not run on Windows itself: install WSL with `wsl --install`, and run it there.";
}
