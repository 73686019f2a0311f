import { readFileSync } from "node:fs";
import { afterAll, beforeAll, expect, test } from "vitest";
import { artifact, UserWithoutNode } from "./user.ts";

let user: UserWithoutNode;
let env: { readonly PATH: string };

beforeAll(async () => {
  user = await UserWithoutNode.create();
  const archive = await user.copy(artifact(/(x64|arm64)\.tar\.gz$/));
  await user.outputOf("tar", ["-xzf", archive, "--strip-components=1"]);
  env = { PATH: `${user.home}/bin:${user.env["PATH"]}` };
});
afterAll(() => user.remove());

test("the Go example catches a lossy producer and passes its twin", async () => {
  await user.copy("examples/go", "example");
  expect(await user.outputOf("go", ["test", "-v"], { env, folder: "example" })).toMatch(
    /FAILED[^]*--- PASS: TestAcks1LosesAnOrder[^]*PASSED[^]*--- PASS: TestAcksAllLosesNothing/,
  );
  await user.expectNothingRunning();
}, 600_000);

// Go's decoder leaves a field empty if the response lacks it, so the example could pass with a wrong name.
test("the Go example uses only what the OpenAPI document describes", async () => {
  const cluster = user.start("holdfast", ["cluster", "up", "--temporary", "--nodes", "1"], { env });
  const [, url] = await cluster.waitFor(/Control API: +(\S+)\n/);
  const document: unknown = await (await fetch(`${url}/openapi.json`)).json();
  cluster.child.stdin?.end();

  const source = readFileSync("examples/go/holdfast_test.go", "utf8");
  const calls = [...source.matchAll(/(?:struct \{([^}]*)\}\s*)?c\.call\("(.+?)", input\{(.*?)\}/g)];
  expect(calls).toHaveLength(source.split("c.call(").length - 1);
  const schema = ["content", "application/json", "schema", "properties"];
  for (const [, fields = "", operation, input = ""] of calls) {
    const post = ["paths", `/v1/${operation}`, "post"];
    for (const [, name] of input.matchAll(/"(\w+)":/g)) {
      expect(document).toHaveProperty([...post, "requestBody", ...schema, `${name}`]);
    }
    for (const [, name] of fields.matchAll(/json:"(\w+)"/g)) {
      expect(document).toHaveProperty([...post, "responses", "200", ...schema, `${name}`]);
    }
  }
  await user.expectNothingRunning();
});
