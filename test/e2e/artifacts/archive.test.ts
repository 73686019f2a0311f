import { afterAll, beforeAll, expect, test } from "vitest";
import { artifact, UserWithoutNode } from "./user.ts";

let user: UserWithoutNode;

beforeAll(async () => {
  user = await UserWithoutNode.create();
  const archive = await user.copy(artifact(/(x64|arm64)\.tar\.gz$/));
  await user.outputOf("tar", ["-xzf", archive, "--strip-components=1"]);
});
afterAll(() => user.remove());

test("a cluster leaves nothing running after kill -9", async () => {
  const cluster = user.start("bin/holdfast", ["cluster", "up", "--temporary", "--json"]);
  await cluster.waitFor(/"event":"ready"/);
  expect(user.processes().length).toBeGreaterThan(3);
  cluster.child.kill("SIGKILL");
  await user.expectNothingRunning();
});
