import { defineConfig } from "vitest/config";

export default defineConfig({
  test: {
    globalSetup: ["holdfast-kafka/vitest"],
    provide: { holdfast: { nodes: 3 } },
    testTimeout: 60_000,
  },
});
