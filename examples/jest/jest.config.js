module.exports = {
  globalSetup: "holdfast-kafka/jest",
  globalTeardown: "holdfast-kafka/jest/teardown",
  globals: { holdfast: { nodes: 3, topics: { orders: { partitions: 1 } } } },
  testTimeout: 60_000,
  // The tests share a cluster and kill its nodes, so they must not run at the same time.
  maxWorkers: 1,
};
