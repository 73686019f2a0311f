import { ClusterError, type ClusterOptions } from "../index.ts";
import { closeSharedCluster, startSharedCluster } from "./shared-cluster.ts";

/** Vitest's global set-up. It starts a cluster with the options in `test.provide.holdfast`. */
export async function setup(project: { getProvidedContext?(): object }): Promise<void> {
  if (project.getProvidedContext === undefined) {
    throw new ClusterError(
      "INVALID_ARGUMENT",
      'The global set-up "holdfast-kafka/vitest" needs Vitest 3.0 or later. Upgrade Vitest, or call startCluster() in your tests.',
    );
  }
  // startCluster validates the options.
  const { holdfast } = project.getProvidedContext() as { readonly holdfast?: ClusterOptions };
  await startSharedCluster(holdfast);
}

/** Vitest's global teardown. It closes the cluster. */
export function teardown(): Promise<void> {
  return closeSharedCluster();
}
