// The entry point holdfast-kafka/test: Vitest's `test` with a cluster for each test, and its `expect` with the matcher.
import { test as base, expect, inject, type TestAPI, type TestContext } from "vitest";
import { type Cluster, type ClusterOptions, startCluster } from "../index.ts";
import { whyPlatformIsUnsupported } from "../server/process/platform.ts";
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

type Test = TestAPI<HoldfastFixtures>;
const testsByFile = new Map<string | undefined, Test>();

const unsupported = whyPlatformIsUnsupported();
if (unsupported !== null) throw new Error(unsupported);
if (!("override" in base)) {
  throw new Error(
    '"holdfast-kafka/test" needs Vitest 4.1 or later. Upgrade Vitest, or call startCluster() in your tests.',
  );
}

expect.extend({ toHaveNoDataLoss });
export { expect };

/**
 * Vitest's `test`, which starts a cluster for each test that names `cluster`.
 *
 * @example
 * test.override({ clusterOptions: { nodes: 5 } }); // For this file or suite.
 * test("orders survive", { timeout: 120_000 }, async ({ cluster }) => {});
 */
export const test: Test = new Proxy((() => {}) as unknown as Test, {
  get: (_, name): unknown => Reflect.get(testOfFile(), name),
  apply: (_, self, args): unknown => Reflect.apply(testOfFile(), self, args),
});

/** Returns the current file's own `test`. A file's override changes it, and with `isolate: false`, files share this module. */
function testOfFile(): Test {
  return testsByFile.getOrInsertComputed(expect.getState().testPath, createTest);
}

const createTest = (): Test =>
  base.extend<HoldfastFixtures>({
    clusterOptions: {},
    cluster: async ({ clusterOptions, signal, task, onTestFinished, onTestFailed }, use) => {
      const cluster = await start({ ...inject("clusterOptions"), ...clusterOptions }, signal);
      // Vitest tears a fixture down before the hooks below, or after them if `aroundEach` uses it. The later one closes the cluster.
      const users = new Set(["hooks", "fixture"]);
      const release = async (user: string): Promise<void> => {
        users.delete(user);
        if (users.size === 0) await cluster.close();
      };
      // The first hook of a kind runs last, so the test's own still have the cluster.
      onTestFinished(async () => {
        if (task.result?.state !== "fail") await release("hooks");
      }, CLOSE_TIMEOUT_MS);
      onTestFailed(() => addState(cluster, task).then(() => release("hooks")), CLOSE_TIMEOUT_MS);
      cluster.onTestFinished = onTestFinished;
      await use(cluster);
      await release("fixture");
    },
  });

/** Starts a cluster. A timeout of the test aborts only the start, because a running cluster must still tell its state. */
function start(options: ClusterOptions, timeout: AbortSignal): Promise<Cluster> {
  const starting = new AbortController();
  const abort = (): void => starting.abort(timeout.reason);
  // The signal may be aborted already, because Vitest 4 keeps it for the retries of a test.
  timeout.addEventListener("abort", abort);
  const signal = AbortSignal.any([starting.signal, ...(options.signal ? [options.signal] : [])]);
  return startCluster({ ...options, signal }).finally(() =>
    timeout.removeEventListener("abort", abort),
  );
}

/** Adds the cluster's state to the test's error, unless the test is meant to fail. */
async function addState(cluster: Cluster, task: TestContext["task"]): Promise<void> {
  const error = task.result?.errors?.at(-1);
  if (error && task.fails !== true) error.message += `\n\n${await describeCluster(cluster)}`;
}
