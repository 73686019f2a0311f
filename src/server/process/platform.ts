/**
 * Returns the sentence that tells a user why Holdfast cannot run on this operating system or runtime, or null if it can.
 * Windows lacks the signals, process groups and directory fsyncs on which faults and durability rest. Bun imitates Node
 * only in part, and no broker is tested on it.
 */
export function whyPlatformIsUnsupported(): string | null {
  if ("bun" in process.versions)
    return "Holdfast does not run on Bun: use Node, also for the tests that start a cluster.";
  if (process.platform !== "win32") return null;
  return "Holdfast does not run on Windows itself: install WSL with `wsl --install`, and run it there.";
}
