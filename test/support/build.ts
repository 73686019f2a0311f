import { execFileSync } from "node:child_process";

/**
 * Vitest global setup that builds `bin/broker` from the current sources. CI builds once and sets
 * HOLDFAST_BUILT=1, because it runs suites in parallel and a rebuild would replace files that
 * running brokers use.
 */
export function setup(): void {
  if (process.env["HOLDFAST_BUILT"] === "1") return;
  execFileSync("npm", ["run", "--silent", "build"], { stdio: "inherit" });
}
