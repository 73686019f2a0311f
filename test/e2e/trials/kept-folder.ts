import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { endProcessesIn } from "../../support/child-processes.ts";

interface Outcome {
  /** What must not be. */
  readonly violations: readonly string[];
}

/** A fresh temporary folder: it is removed, unless there is something in it to look at. */
export async function withKeptFolder<T extends Outcome>(
  use: (folder: string) => Promise<T>,
): Promise<T & { readonly folder?: string }> {
  const folder = await mkdtemp(join(tmpdir(), "holdfast-trial-"));
  try {
    const outcome = await use(folder);
    if (outcome.violations.length > 0) return { ...outcome, folder };
    await endProcessesIn(folder);
    await rm(folder, { recursive: true, force: true });
    return outcome;
  } finally {
    await endProcessesIn(folder);
  }
}
