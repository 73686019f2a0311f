import { defineConfig } from "vitest/config";

/** Where CI wants the counts. */
const report = process.env["HOLDFAST_TEST_REPORT"];

const BUILD = "test/support/build.ts";

/** They end what hangs, and nothing else: a machine that is busy with other suites is several times slower. */
const LIMITS = { testTimeout: 120_000, hookTimeout: 120_000 };

/**
 * `unit` and `golden` need only Node; `integration` starts the built broker as a process; `kill` and
 * `compat` install the stock clients that they drive (test/bench/kafka/setup.sh).
 */
export default defineConfig({
  test: {
    pool: "forks",
    ...(report === undefined
      ? {}
      : { reporters: ["default", "json"], outputFile: { json: report } }),
    projects: [
      {
        test: {
          name: "unit",
          include: ["test/unit/**/*.test.ts"],
          ...LIMITS,
        },
      },
      {
        test: {
          name: "golden",
          include: ["test/golden/**/*.test.ts"],
          ...LIMITS,
        },
      },
      {
        test: {
          name: "model",
          include: ["test/model/**/*.test.ts"],
          exclude: ["test/model/disk-faults/**"],
          ...LIMITS,
        },
      },
      {
        test: {
          name: "integration",
          include: ["test/e2e/integration/**/*.test.ts"],
          globalSetup: [BUILD],
          // Beyond that of `until`, which says what it has waited for.
          testTimeout: 240_000,
        },
      },
      {
        test: {
          name: "disk-faults",
          include: ["test/model/disk-faults/**/*.test.ts"],
          globalSetup: [BUILD],
          testTimeout: 240_000,
          hookTimeout: 900_000,
        },
      },
      {
        test: {
          name: "hostile",
          include: ["test/e2e/hostile/**/*.test.ts"],
          globalSetup: [BUILD],
          testTimeout: 300_000,
          hookTimeout: 120_000,
          fileParallelism: false,
        },
      },
      {
        test: {
          name: "kill",
          include: ["test/e2e/kill/**/*.test.ts"],
          globalSetup: [BUILD, "test/support/stock-clients.ts"],
          testTimeout: 900_000,
          hookTimeout: 900_000,
          fileParallelism: false,
        },
      },
      {
        test: {
          name: "quorum",
          include: ["test/e2e/quorum/**/*.test.ts"],
          globalSetup: [BUILD],
          testTimeout: 900_000,
          hookTimeout: 120_000,
          fileParallelism: false,
        },
      },
      {
        test: {
          name: "docker",
          include: ["test/e2e/docker/**/*.test.ts"],
          globalSetup: ["test/support/stock-clients.ts", "test/e2e/docker/engine.ts"],
          testTimeout: 600_000,
          fileParallelism: false,
        },
      },
      {
        test: {
          name: "compat",
          include: ["test/compat/**/*.test.ts"],
          globalSetup: [BUILD, "test/support/stock-clients.ts", "test/support/compat-clients.ts"],
          testTimeout: 600_000,
          hookTimeout: 900_000,
          fileParallelism: false,
        },
      },
    ],
  },
});
