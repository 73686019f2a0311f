import { closeSharedCluster } from "./shared-cluster.ts";

/** Jest's `globalTeardown`. It closes the cluster that `holdfast-kafka/jest` has started. */
// oxlint-disable-next-line import/no-default-export -- Jest calls the default export.
export default function teardown(): Promise<void> {
  return closeSharedCluster();
}
