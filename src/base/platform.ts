/**
 * Returns the sentence that tells a user why Holdfast cannot run on this operating system, or null if it can.
 * Windows lacks the signals, process groups and directory fsyncs on which faults and durability rest.
 */
export function whyPlatformIsUnsupported(): string | null {
  if (process.platform !== "win32") return null;
  return "Holdfast does not run on Windows itself: install WSL with `wsl --install`, and run it there.";
}
