import { availableParallelism } from "node:os";
import { defineConfig, type TestProjectInlineConfiguration } from "vitest/config";

/** The file from which the tier runner (test/tiers) reads the results. */
const report = process.env["HOLDFAST_TEST_REPORT"];

const BUILD = "test/support/build.ts";
const STOCK_CLIENTS = "test/support/stock-clients.ts";
const CHROMIUM = "test/support/chromium.ts";
/** The tests on real processes that `npm test` runs. */
const SMOKE = "test/e2e/integration/{kill-leader,smoke}.test.ts";
const AUDIT_MEMORY = "test/e2e/audit/memory.test.ts";
/** The unit tests that take seconds, which `npm test` leaves to `.ci/run`. */
const SLOW = "test/unit/**/*.slow.test.ts";
/** The unit tests that mock a module, need one in its initial state, or measure the process's memory. */
const ISOLATED = "test/unit/**/*.isolated.test.ts";
/** Many tests run brokers or the simulator in their own process. See src/base/fast-api-calls.ts. */
const NO_FAST_API_CALLS = "--no-turbo-fast-api-calls";
const MINUTE_MS = 60_000;
/** The number of concurrent tests in a file, each with its own cluster. */
const CONCURRENT_CLUSTERS = 2;

/**
 * A project for one folder of test/, named after its last path segment. Timeouts only stop tests
 * that hang, so they are generous: a machine that runs other suites is several times slower.
 */
function project(
  folder: string,
  options: TestProjectInlineConfiguration["test"] = {},
): TestProjectInlineConfiguration {
  return {
    test: {
      name: folder.slice(folder.lastIndexOf("/") + 1),
      include: [`test/${folder}/**/*.test.ts`],
      testTimeout: 4 * MINUTE_MS,
      hookTimeout: 15 * MINUTE_MS,
      execArgv: [NO_FAST_API_CALLS],
      ...options,
    },
  };
}

/** Options for suites whose files each need the whole machine, or share Docker or Kafka. */
const SERIAL = { fileParallelism: false, testTimeout: 15 * MINUTE_MS };

/** Options for suites of many short files, which would spend half their time on imports. */
const SHARED_WORKERS = {
  isolate: false,
  setupFiles: ["test/support/shared-worker.ts"],
  // As in the simulator: most objects are short-lived, so a larger young generation saves collections.
  execArgv: [NO_FAST_API_CALLS, "--max-semi-space-size=64"],
};

/**
 * What `npm test`, a bare `vitest` and an editor run: the projects that need only Node. `--project`
 * replaces the list. Vitest's types have this option only for the command line, hence the spread.
 */
const DEFAULT_PROJECTS = { project: ["unit", "isolated", "golden", "smoke"] };

export default defineConfig({
  test: {
    ...DEFAULT_PROJECTS,
    pool: "forks",
    // The default leaves one core idle, which doubles the time on a two-core machine.
    maxWorkers: availableParallelism(),
    ...(report === undefined
      ? {}
      : { reporters: ["default", "json"], outputFile: { json: report } }),
    coverage: { include: ["src/**/*.{ts,tsx}"], reporter: ["text-summary", "html"] },
    projects: [
      // The trials and the lab on real processes are programs, but their parts have unit tests.
      project("unit", {
        ...SHARED_WORKERS,
        include: ["test/unit/**/*.test.ts", "test/e2e/{lab,trials}/*.test.ts"],
        exclude: [ISOLATED, SLOW],
      }),
      project("unit", { ...SHARED_WORKERS, name: "slow", include: [SLOW] }),
      project("unit", { name: "isolated", include: [ISOLATED] }),
      project("golden", SHARED_WORKERS),
      project("model", { exclude: ["test/model/disk-faults/**"] }),
      project("model/disk-faults", { globalSetup: [BUILD] }),
      project("e2e/integration", { name: "smoke", include: [SMOKE], globalSetup: [BUILD] }),
      project("e2e/integration", { globalSetup: [BUILD] }),
      project("e2e/platforms", { ...SERIAL, globalSetup: [BUILD] }),
      project("e2e/arm64", { ...SERIAL, globalSetup: [BUILD] }),
      project("e2e/kit", { globalSetup: [BUILD] }),
      project("e2e/sequences", { maxConcurrency: CONCURRENT_CLUSTERS, globalSetup: [BUILD] }),
      project("e2e/run", { maxConcurrency: CONCURRENT_CLUSTERS, globalSetup: [BUILD] }),
      // The pitfalls spend most of their time waiting for failovers.
      project("e2e/package", { maxConcurrency: CONCURRENT_CLUSTERS + 1, globalSetup: [BUILD] }),
      project("e2e/artifacts", { ...SERIAL, globalSetup: [BUILD, "test/e2e/artifacts/setup.ts"] }),
      project("e2e/docs", {
        ...SERIAL,
        name: "readme",
        include: ["test/e2e/docs/readme.test.ts"],
        globalSetup: [BUILD, "test/e2e/docker/engine.ts"],
      }),
      project("e2e/rehearsal", {
        ...SERIAL,
        name: "rehearsal-npm",
        include: ["test/e2e/rehearsal/npm-alone.test.ts"],
        globalSetup: [BUILD, "test/e2e/rehearsal/npm-artifact.ts"],
      }),
      project("e2e/rehearsal", {
        ...SERIAL,
        include: ["test/e2e/rehearsal/all-targets.test.ts"],
        globalSetup: [BUILD, "test/e2e/artifacts/setup.ts", "test/e2e/docker/engine.ts"],
      }),
      project("e2e/docs", {
        ...SERIAL,
        name: "tutorial",
        include: ["test/e2e/docs/tutorial.test.ts"],
        globalSetup: [BUILD],
      }),
      project("e2e/monitoring", {
        ...SERIAL,
        globalSetup: [BUILD, "test/e2e/monitoring/install.ts"],
      }),
      project("e2e/report", { globalSetup: [BUILD, CHROMIUM] }),
      project("e2e/console-pages", { ...SERIAL, globalSetup: [BUILD, CHROMIUM] }),
      project("e2e/ext4", { ...SERIAL, globalSetup: [BUILD] }),
      project("e2e/hostile", { ...SERIAL, globalSetup: [BUILD] }),
      project("e2e/audit", {
        ...SERIAL,
        exclude: [AUDIT_MEMORY],
        maxConcurrency: CONCURRENT_CLUSTERS,
        globalSetup: [BUILD, STOCK_CLIENTS],
      }),
      project("e2e/audit", {
        ...SERIAL,
        name: "audit-memory",
        include: [AUDIT_MEMORY],
        globalSetup: [BUILD],
      }),
      project("e2e/kill", { ...SERIAL, globalSetup: [BUILD, STOCK_CLIENTS] }),
      project("e2e/console-kafka", { ...SERIAL, globalSetup: [BUILD, STOCK_CLIENTS, CHROMIUM] }),
      project("e2e/kafka-target", { ...SERIAL, globalSetup: [BUILD] }),
      project("e2e/quorum", { ...SERIAL, globalSetup: [BUILD] }),
      project("e2e/docker", {
        ...SERIAL,
        globalSetup: [BUILD, STOCK_CLIENTS, "test/e2e/docker/engine.ts"],
      }),
      project("e2e/deploy", {
        ...SERIAL,
        globalSetup: [STOCK_CLIENTS, "test/e2e/deploy/setup.ts"],
      }),
      project("e2e/ecosystem", { ...SERIAL, globalSetup: [BUILD, STOCK_CLIENTS] }),
      project("field", { ...SERIAL, globalSetup: [BUILD, STOCK_CLIENTS] }),
      project("compat", {
        ...SERIAL,
        globalSetup: [BUILD, STOCK_CLIENTS, "test/support/compat-clients.ts"],
      }),
    ],
  },
});
