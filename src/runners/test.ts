// The entry point holdfast-kafka/test: Vitest's `test` with a cluster for each test, and its `expect` with the matcher.
import { addAbortListener } from "node:events";
import { test as base, expect, inject, type TestAPI, type TestContext } from "vitest";
import { type Cluster, type ClusterOptions, startCluster } from "../index.ts";
import { describeCluster } from "./failed-test.ts";
import { toHaveNoDataLoss } from "./matchers.ts";

declare module "vitest" {
  interface ProvidedContext {
    /** The options of each test's cluster. */
    clusterOptions?: ClusterOptions | undefined;
  }
}

/** The fixtures that `holdfast-kafka/test` adds to a test's context. */
export interface HoldfastFixtures {
  /** A cluster for this test alone. It closes after the test's own hooks, also if the test times out. */
  cluster: Cluster;
  /** The options of `cluster`. Each replaces the same option in `provide.clusterOptions` of Vitest's config. */
  clusterOptions: ClusterOptions;
}

/** Vitest's default for a hook is 10 seconds, which a busy machine can need to describe and close a cluster. */
const CLOSE_TIMEOUT_MS = 120_000;

expect.extend({ toHaveNoDataLoss });
export { expect };

/**
 * Vitest's `test`, which starts a cluster for each test that names `cluster`.
 *
 * @example
 * test.override({ clusterOptions: { nodes: 5 } }); // For this file or suite.
 * test("orders survive", { timeout: 120_000 }, async ({ cluster }) => {});
 */
export const test: TestAPI<HoldfastFixtures> = base.extend<HoldfastFixtures>({
  clusterOptions: {},
  cluster: async ({ clusterOptions, signal, task, onTestFinished }, use) => {
    const cluster = await start({ ...inject("clusterOptions"), ...clusterOptions }, signal);
    // Vitest tears fixtures down before these hooks, in which the test's clients still need their brokers. The first runs last.
    onTestFinished(() => close(cluster, task), CLOSE_TIMEOUT_MS);
    cluster.onTestFinished = onTestFinished;
    await use(cluster);
  },
});

/** Starts a cluster. A timeout of the test aborts only the start, because a running cluster must still tell its state. */
async function start(options: ClusterOptions, timeout: AbortSignal): Promise<Cluster> {
  const starting = new AbortController();
  using _ = addAbortListener(timeout, () => starting.abort(timeout.reason));
  const signal = AbortSignal.any([starting.signal, ...(options.signal ? [options.signal] : [])]);
  return await startCluster({ ...options, signal });
}

/** Closes a test's cluster. If the test has failed, its error first gets the cluster's state. */
async function close(cluster: Cluster, { result, fails }: TestContext["task"]): Promise<void> {
  const error = result?.state === "fail" && fails !== true ? result.errors?.at(-1) : undefined;
  if (error !== undefined) error.message += `\n\n${await describeCluster(cluster)}`;
  await cluster.close();
}
