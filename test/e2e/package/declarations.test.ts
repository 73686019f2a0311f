import { writeFile } from "node:fs/promises";
import { join, resolve } from "node:path";
import { test } from "vitest";
import { APIS } from "../../../src/protocol/apis.ts";
import { matcherUsage } from "../../support/matcher-usage.ts";
import { PackedProject } from "../../support/packed-package.ts";

// The packed declarations. The compiler fails on each `@ts-expect-error` whose next line compiles.

const KIT_USAGE = `
  import { explore, run } from "holdfast-kafka";
  import type { ApiName, Cluster, ObservedCluster, Plan, ScenarioName } from "holdfast-kafka";

  export const apis: ApiName[] = ${JSON.stringify(Object.values(APIS).map(({ name }) => name))};

  export async function usesKit(cluster: Cluster, observed: ObservedCluster): Promise<void> {
    const node = await cluster.leaderOf("orders");
    await using fault = await cluster.injectRequestFault({ api: "Produce", node, action: "error", error: "NOT_ENOUGH_REPLICAS" });
    await using traffic = cluster.keepSending("orders", async () => {});
    await cluster.requests({ api: "OffsetCommit", node });
    await cluster.createTopic("orders", { replicas: [node, 2] });
    await cluster.reassign("orders", 0, [node, 2]);
    await cluster.waitForIsr("orders", { size: 1 });
    await cluster.waitForIsr("orders", 1, { size: 1 });
    await cluster.waitForLeaderChange("orders", { from: node });
    await observed.waitForIsr("orders", { size: 1 });
    // @ts-expect-error
    await cluster.waitForIsr("orders", 1);
    // @ts-expect-error
    await cluster.injectRequestFault({ api: "Prodcue", action: "drop-response" });
    // @ts-expect-error
    await cluster.injectRequestFault({ action: "error", error: "NOT_ENUGH_REPLICAS" });
    // @ts-expect-error
    await cluster.requests({ api: "Prodcue" });
  }

  export async function usesRun(): Promise<void> {
    await run({ cwd: "test", command: ["./app"] });
    await explore({ command: ["./app"], report: "report" });
    // @ts-expect-error
    await explore({ cwd: "test", command: ["./app"], report: "report" });
  }

  export const scenarios: ScenarioName[] = [
    "leader-crash",
    // @ts-expect-error
    "truncation",
  ];

  export const steps: Plan["steps"] = [
    { trigger: { operation: "Produce" }, fault: { kind: "error", error: "NOT_ENOUGH_REPLICAS" } },
    // @ts-expect-error
    { trigger: { operation: "Prodcue" }, fault: { kind: "drop-response" } },
    // @ts-expect-error
    { trigger: { operation: "Produce" }, fault: { kind: "error", error: "NOT_ENUGH_REPLICAS" } },
  ];`;

test.concurrent.for([
  ["vitest@4", "vitest", "mts"],
  ["vitest@5", "vitest", "mts"],
  ["@jest/globals@30", "@jest/globals", "cts"],
  ["@types/jest@30", null, "cts"],
] as const)(
  "mistakes do not compile, and the right forms do, with %s",
  async ([runner, module, extension], { onTestFinished }) => {
    const project = await PackedProject.install([runner, "@types/node@26"]);
    onTestFinished(() => project.remove());
    const files = {
      [`kit.${extension}`]: KIT_USAGE,
      [`matcher.${extension}`]: matcherUsage(module),
    };
    for (const [name, text] of Object.entries(files))
      await writeFile(join(project.directory, name), text);
    const options = "--strict --module nodenext --target esnext --types node --noEmit".split(" ");
    // Without Vitest, the package's reference to it must be no error.
    if (module === "vitest") options.push("--skipLibCheck");
    await project.outputOf(resolve("node_modules/.bin/tsc"), [...options, ...Object.keys(files)]);
  },
);
