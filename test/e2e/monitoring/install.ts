import { existsSync } from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";
import type { TestProject } from "vitest/node";
import { runProgram } from "../../support/programs.ts";

declare module "vitest" {
  interface ProvidedContext {
    /** The directory that contains `prometheus` and `promtool`, or null if there is none. */
    readonly prometheusDirectory: string | null;
  }
}

const CACHE = join(process.env["CACHE"] ?? join(homedir(), ".cache/holdfast-peers"), "prometheus");

// The package is only unpacked. Installing it would start a service.
const UNPACK = `
  apt=$PWD/test/support/apt.sh
  mkdir -p "$1" && cd "$1"
  bash "$apt" download prometheus
  dpkg -x prometheus_*.deb . && rm prometheus_*.deb
`;

/** Vitest global setup that finds Prometheus, unpacks Debian's package, or prints why it cannot. */
export async function setup({ provide }: TestProject): Promise<void> {
  const directories = [...(process.env["PATH"] ?? "").split(":"), join(CACHE, "usr/bin")];
  const find = () =>
    directories.find((directory) =>
      ["prometheus", "promtool"].every((name) => existsSync(join(directory, name))),
    ) ?? null;
  if (find() === null) {
    const { stderr } = await runProgram("bash", ["-ec", UNPACK, "unpack", CACHE]);
    if (find() === null) {
      console.warn(
        `Skipping the monitoring tests: put prometheus and promtool on the PATH. Downloading Debian's package failed: ${stderr.trim()}`,
      );
    }
  }
  provide("prometheusDirectory", find());
}
