import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { withTemporaryFolder } from "../../support/broker-process.ts";
import { CliProcess } from "../../support/cli.ts";

test("holdfast broker runs a broker in its own process, with the thread pool that it configures", async () => {
  await withTemporaryFolder(async (folder) => {
    const config =
      "--override listeners=PLAINTEXT://127.0.0.1:0 --override holdfast.admin.address=";
    const cli = new CliProcess(`broker ${config} --override log.dirs=a,b,c`, { folder });
    await cli.waitFor(/Listening on/);
    // Three log directories get 32 pool threads. With libuv's default of 4, there are about 11 threads in all.
    const status = readFileSync(`/proc/${cli.child.pid}/status`, "utf8");
    expect(Number(/^Threads:\s+(\d+)/m.exec(status)![1])).toBeGreaterThan(32);
    cli.child.kill("SIGTERM");
    expect(await cli.exited).toMatchObject({ code: 0 });
  });
});

test("neither the CLI nor the library loads zod when it starts", () => {
  const files = new Set(["dist/bin/holdfast.js", "dist/lib/index.cjs"]);
  for (const file of files) {
    const text = readFileSync(file, "utf8");
    expect(text.includes("node_modules/zod/"), file).toBe(false);
    for (const [, chunk] of text.matchAll(/(?:from|^import) "\.\/(chunk-\w+\.js)"/gm))
      files.add(`dist/bin/${chunk}`);
  }
  expect(files.size).toBeGreaterThan(2);
});
