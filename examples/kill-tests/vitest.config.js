export default {
  test: {
    testTimeout: 300_000, // Longer than Holdfast's own waits, whose errors say what is wrong.
    hookTimeout: 60_000,
    expect: { poll: { timeout: 30_000 } },
    env: { KAFKAJS_LOG_LEVEL: "nothing" }, // Otherwise kafkajs logs each retry as an error.
  },
};
