import { existsSync } from "node:fs";
import type { TestProject } from "vitest/node";
import { runProgram } from "./programs.ts";

declare module "vitest" {
  interface ProvidedContext {
    /** The path of the browser, or null if there is none. */
    readonly chromium: string | null;
  }
}

const PATHS = ["/usr/bin/chromium", "/usr/bin/google-chrome"];

/** Vitest global setup that finds Chromium, installs Debian's package, or prints why it cannot. */
export async function setup({ provide }: TestProject): Promise<void> {
  const find = () => process.env["HOLDFAST_CHROMIUM"] ?? PATHS.find(existsSync) ?? null;
  if (find() === null) {
    const { stderr } = await runProgram("bash", ["test/support/apt.sh", "install", "chromium"]);
    if (find() === null) {
      console.warn(
        `Skipping the browser tests: HOLDFAST_CHROMIUM names no browser. ${stderr.trim()}`,
      );
    }
  }
  provide("chromium", find());
}
