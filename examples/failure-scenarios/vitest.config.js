import { defineConfig } from "vitest/config";

export default defineConfig({
  test: {
    // The scenarios wait for Kafka's real timeouts, and a JVM takes long to restart.
    testTimeout: 600_000,
    hookTimeout: 300_000,
    reporters: ["verbose"], // Prints the counts of passed tests too.
  },
});
