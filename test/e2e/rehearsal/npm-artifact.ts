import type { TestProject } from "vitest/node";
import { provideArtifacts } from "../artifacts/setup.ts";

/** Vitest global setup that builds only the npm package, which needs neither Java nor Python. */
export function setup(project: TestProject): (() => void) | undefined {
  return provideArtifacts(project, ["npm"]);
}
