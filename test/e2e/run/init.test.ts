import { once } from "node:events";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { join } from "node:path";
import { expect } from "vitest";
import { parse } from "yaml";
import { ignore } from "../../../src/base/ignore.ts";
import { holdfast } from "../../support/cli.ts";
import { PIPELINE_WORDS, test } from "./support.ts";

test("init describes a pipeline and its database, and saves no password", async ({
  folder,
  onTestFinished,
}) => {
  const server = createServer((socket) => socket.on("error", ignore).pipe(socket)).listen(
    0,
    "127.0.0.1",
  );
  await once(server, "listening");
  onTestFinished(() => void server.close());
  const { port } = server.address() as AddressInfo;
  const [node = "", pipeline = ""] = PIPELINE_WORDS;
  writeFileSync(
    join(folder, "app.mjs"),
    `import { connect } from "node:net";
     connect(new URL(process.env.CACHE_URL).port, "127.0.0.1").on("error", () => {}).write("PING");
     await import(${JSON.stringify(pipeline)});`,
  );
  const options = { folder, env: { CACHE_URL: `redis://app:open-sesame@localhost:${port}` } };

  const { code, stdout, stderr } = await holdfast(`init -- ${node} app.mjs`, options);
  expect(code, stdout + stderr).toBe(0);
  const text = readFileSync(join(folder, "holdfast.yaml"), "utf8");
  expect(parse(text)).toEqual({
    command: [node, "app.mjs"],
    feed: "topic:orders",
    expect: "topic:invoices",
    dependency: ["CACHE_URL"],
  });
  expect(stdout).toContain("Consumer groups: billing");
  expect(text).not.toContain("open-sesame");
  expect(readdirSync(folder).sort()).toEqual(["app.mjs", "holdfast.yaml"]);
});

test("init continues from a draft, and shows the output of an application that cannot start", async ({
  folder,
}) => {
  const path = join(folder, "holdfast.yaml");
  const own = `# Mine\ncommand: [${process.execPath}, missing.mjs]\nbase-port: 0\n`;
  writeFileSync(path, own);
  const { code, stdout, stderr } = await holdfast("init", { folder });
  expect(code, stderr).toBe(1);
  expect(stderr).toContain("Cannot find module");
  expect(stdout).toMatch(/exited with code 1.*init" again/s);
  expect(readFileSync(path, "utf8")).toContain(own);
});
