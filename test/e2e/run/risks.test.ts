import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { join, resolve } from "node:path";
import { expect } from "vitest";
import { ignore } from "../../../src/base/ignore.ts";
import { BUILT_IN_SCENARIOS } from "../../../src/faults/scenarios/built-in.ts";
import { CliProcess, holdfast, unwrapped } from "../../support/cli.ts";
import { until } from "../../support/until.ts";
import { auditSaved, reportIn, test, verdictIn } from "./support.ts";

const NOTIFIER = `${process.execPath} ${resolve("test/e2e/run/sample-notifier.mjs")}`;

test("a metrics server is reported at once, and the run passes if holdfast.yaml allows it", async ({
  folder,
  onTestFinished,
}) => {
  const server = createServer((socket) => socket.on("error", ignore)).listen(0, "127.0.0.1");
  await once(server, "listening");
  onTestFinished(() => void server.close());
  const { port } = server.address() as AddressInfo;
  const options = {
    folder,
    env: { OTHER_PORT: String(port), METRICS_URL: `http://localhost:${port}/push` },
  };
  const command = `run --feed topic:orders --expect webhook:PAYMENT_URL --faults quick -- ${NOTIFIER}`;

  const first = new CliProcess(command, options);
  await until(() => unwrapped(first.stderr).includes("You can stop here"), "the risk is printed");
  first.child.kill("SIGINT");
  expect(unwrapped((await first.exited).stderr)).toMatch(
    new RegExp(
      `This run cannot pass: The application calls the server at 127.0.0.1:${port}.* pass --dependency METRICS_URL\\.`,
    ),
  );
  const directory = join(folder, "holdfast-report");
  expect(reportIn(directory).doubts.at(-1)?.code).toBe("server-without-fault");

  // One step of the set is enough to show that.
  const skip = [...BUILT_IN_SCENARIOS.keys()].filter((name) => name !== "application-restart");
  writeFileSync(
    join(folder, "holdfast.yaml"),
    `allow:\n  - server-without-fault:localhost\n  - min-isr-1:orders\nskip: ${JSON.stringify(skip)}\n`,
  );
  const { code, stdout, stderr } = await holdfast(command, options);
  expect(code, stdout + stderr).toBe(0);
  expect(stdout).toContain(`Allowed, and not tested: server-without-fault:METRICS_URL.`);
  expect(stdout).toContain('The entry "min-isr-1:orders" of "allow" matched no risk.');
  expect(stderr).not.toContain("cannot pass");
  expect(await auditSaved(folder)).toEqual({ code: 0, ...verdictIn(reportIn(directory)) });
});

test.runIf(process.platform === "linux")(
  "a server on a Unix socket is a risk, which a replay can allow",
  async ({ folder, onTestFinished }) => {
    const path = join(folder, "store.sock");
    const server = createServer((socket) => socket.on("error", ignore)).listen(path);
    await once(server, "listening");
    onTestFinished(() => void server.close());
    // The application also calls a socket of its own.
    writeFileSync(
      join(folder, "sockets.mjs"),
      `import net from "node:net";
      net.connect(${JSON.stringify(path)}).unref();
      const own = "own-" + process.pid + ".sock";
      net.createServer().listen(own, () => net.connect(own).unref()).unref();`,
    );
    const skip = [...BUILT_IN_SCENARIOS.keys()].filter((name) => name !== "application-restart");
    writeFileSync(join(folder, "holdfast.yaml"), `skip: ${JSON.stringify(skip)}\n`);
    const command = NOTIFIER.replace(" ", " --import ./sockets.mjs ");

    const run = `run --feed topic:orders --expect webhook:PAYMENT_URL --faults quick -- ${command}`;
    const first = await holdfast(run, { folder });
    expect(first.code, first.stdout + first.stderr).toBe(4);
    const entry = `server-without-fault:${path}`;
    expect(reportIn(join(folder, "holdfast-report")).doubts).toMatchObject([{ entries: [entry] }]);
    const { code, stdout } = await holdfast(`replay holdfast-report --allow ${entry}`, { folder });
    expect(code, stdout).toBe(0);
  },
);
