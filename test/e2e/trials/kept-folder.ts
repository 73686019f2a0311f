import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { killProcessesIn } from "../../support/child-processes.ts";

interface Outcome {
  /** Descriptions of broken guarantees. */
  readonly violations: readonly string[];
}

/**
 * Runs `use` with a new temporary folder. The folder is kept for inspection, and added to the
 * result, if there are violations.
 */
export async function withKeptFolder<T extends Outcome>(
  use: (folder: string) => Promise<T>,
): Promise<T & { readonly folder?: string }> {
  const folder = await mkdtemp(join(tmpdir(), "holdfast-trial-"));
  try {
    const outcome = await use(folder);
    if (outcome.violations.length > 0) return { ...outcome, folder };
    await killProcessesIn(folder);
    await rm(folder, { recursive: true, force: true });
    return outcome;
  } finally {
    await killProcessesIn(folder);
  }
}
