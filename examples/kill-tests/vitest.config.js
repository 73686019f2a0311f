const { PROFILE, TARGET } = process.env;

export default {
  test: {
    provide: { clusterOptions: { profile: PROFILE, target: TARGET } },
    testTimeout: 300_000, // Longer than Holdfast's own waits, whose errors say what is wrong.
    hookTimeout: 60_000,
    expect: { poll: { timeout: 30_000 } },
    maxConcurrency: TARGET === "kafka" ? 2 : 5, // Each cluster of Apache Kafka is three JVMs.
    env: { KAFKAJS_LOG_LEVEL: "nothing" }, // Otherwise kafkajs logs each retry as an error.
    execArgv: ["--disable-warning=TimeoutNegativeWarning"], // kafkajs causes it, without harm.
  },
};
