// `holdfast run --compose` on a real engine. The Kafka images that the files name are never pulled.
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { networkInterfaces } from "node:os";
import { join, resolve } from "node:path";
import { text } from "node:stream/consumers";
import { afterAll, beforeAll, describe, expect, inject, type TestContext } from "vitest";
import { CliProcess } from "../../support/cli.ts";
import { freePorts } from "../../support/ports.ts";
import { outputOf } from "../../support/programs.ts";
import { until } from "../../support/until.ts";
import { contentsOf, kindsOf, reportIn, test } from "../run/support.ts";
import { isolatedDocker } from "./isolated-docker.ts";
import { providePostgresImage } from "./postgres-image.ts";

const EXAMPLE = resolve("examples/compose/compose.yaml");
const SHOP_FILE = resolve("test/e2e/docker/shop/compose.yaml");
const SHOP = `shop-${randomUUID().slice(0, 8)}`;
const isSkipped = inject("dockerProblem") !== "";

const docker = (line: string): Promise<string> => outputOf("docker", line.split(" "));
const shop = (line: string): Promise<string> =>
  outputOf("env", [`SHOP=${SHOP}`, "docker", "compose", "-f", SHOP_FILE, ...line.split(" ")]);

/** Starts `holdfast run` in a folder, with its temporary files there too. */
function startRun(folder: string, options: object, env: Record<string, string> = {}): CliProcess {
  writeFileSync(join(folder, "holdfast.yaml"), JSON.stringify(options));
  const PATH = env["PATH"] ?? isolatedDocker(folder).PATH;
  return new CliProcess("run --verbose", { folder, env: { SHOP, TMPDIR: folder, PATH, ...env } });
}

function projectOf({ stderr }: CliProcess): string {
  const [project] = /holdfast-[0-9a-f]{12}/.exec(stderr) ?? [];
  if (project === undefined) throw new Error(`The run has named no project:\n${stderr}`);
  return project;
}

/** Lists the engine's objects and the temporary files that belong to a run. */
async function remainsOf(run: CliProcess, folder: string): Promise<string[]> {
  const project = projectOf(run);
  const lists = await Promise.all(["ps -a", "network ls", "volume ls", "images"].map(docker));
  return [
    ...lists.flatMap((list) => list.split("\n")).filter((line) => line.includes(project)),
    ...readdirSync(folder).filter((name) => name.startsWith("holdfast-compose-")),
  ];
}

/** Starts an HTTP proxy that notes the ids for which the service has responded with success. */
async function startWitness(port: number, onFinished: TestContext["onTestFinished"]) {
  const accepted: string[] = [];
  const server = createServer((request, response) => {
    const forward = async (body: string): Promise<number> => {
      const id = /^\{"id":(\d+)\}$/.exec(body)?.[1];
      const { ok, status } = await fetch(`http://127.0.0.1:${port}/orders`, {
        method: "POST",
        body,
      });
      if (ok && id !== undefined) accepted.push(id);
      return status;
    };
    void text(request)
      .then(forward)
      .catch(() => 502)
      .then((status) => response.writeHead(status).end());
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  onFinished(() => void server.close());
  return { accepted, url: `http://127.0.0.1:${(server.address() as AddressInfo).port}/orders` };
}

describe.skipIf(isSkipped)("the example under the default faults", () => {
  beforeAll(providePostgresImage);

  test.for([
    { writes: "buffered", code: 3, isLossy: true },
    { writes: "direct", code: 0, isLossy: false },
  ])(
    "exits with $code if its writes are $writes",
    { timeout: 25 * 60_000 },
    async ({ writes, code, isLossy }, { folder, onTestFinished }) => {
      const [port = 0] = await freePorts(1);
      const witness = await startWitness(port, onTestFinished);
      const query = 'docker compose exec -T db psql -U postgres -Atc "select id from orders"';
      const options = {
        compose: EXAMPLE,
        feed: witness.url,
        expect: `exec:${query} >rows && cat rows`,
      };
      const run = startRun(folder, options, { PORT: String(port), WRITES: writes });
      const result = await run.exited;
      expect(result.code, result.stdout + result.stderr).toBe(code);
      expect(/✗|Likely finding/.test(result.stderr)).toBe(isLossy);

      const rows = new Set(readFileSync(join(folder, "rows"), "utf8").split("\n"));
      const lost = witness.accepted.filter((id) => !rows.has(id));
      const report = reportIn(join(folder, "holdfast-report"));
      const missing = report.findings.filter(({ kind }) => kind === "missing");
      expect(witness.accepted.length).toBeGreaterThan(100);
      expect(report.dependencies?.broken).toEqual(["db"]);
      expect(lost.length > 0).toBe(isLossy);
      const { undecided } = report.totals.absent!;
      expect(missing.reduce((sum, { count }) => sum + count, undecided)).toBe(lost.length);
      expect(await remainsOf(run, folder)).toEqual([]);
    },
  );

  test("shares its faults with processes that use the published ports", async ({ folder }) => {
    const [port = 0, kafkaPort = 0, dbPort = 0] = await freePorts(3);
    const services = {
      db: { ports: [`${dbPort}:5432`] },
      kafka: { ports: [`${kafkaPort}:9092`] },
      // No service depends on it, and it calls a port that the run has moved.
      migrate: {
        image: "postgres:18-trixie",
        entrypoint: ["psql", `postgres://postgres:example@host.docker.internal:${dbPort}`],
        command: ["-c", "select pg_sleep(5); create table archive (id bigint primary key)"],
        extra_hosts: ["host.docker.internal:host-gateway"],
        depends_on: { db: { condition: "service_healthy" } },
      },
    };
    writeFileSync(join(folder, "more.yaml"), JSON.stringify({ services }));
    const program = resolve("test/e2e/docker/shop/archive.js");
    const env = {
      PORT: String(port),
      WRITES: "direct",
      BROKERS: `localhost:${kafkaPort}`,
      ARCHIVE_URL: `postgres://postgres:example@localhost:${dbPort}/postgres`,
    };
    const steps = [
      {
        trigger: { operation: "OffsetCommit", group: "archive" },
        fault: { kind: "application-crash" },
      },
      {
        trigger: { operation: "OffsetCommit", group: "orders" },
        fault: { kind: "application-crash" },
      },
      { scenario: "dependency-down", durationMs: 5_000 },
    ];
    writeFileSync(join(folder, "plan.json"), JSON.stringify({ version: 1, steps }));
    const options = {
      compose: [EXAMPLE, "more.yaml"],
      processes: { archive: { command: ["node", program, "consume"] } },
      // It fails unless the migration has ended.
      reset: `node ${program} clear`,
      feed: `http://127.0.0.1:${port}/orders`,
      expect: `exec:node ${program} list`,
      plan: "plan.json",
    };
    const run = startRun(folder, options, env);
    const { code, stdout, stderr } = await run.exited;
    expect(code, stdout + stderr).toBe(0);
    const report = reportIn(join(folder, "holdfast-report"));
    expect(report.run.scenarios.slice(0, 2).map((each) => each.steps.join())).toEqual([
      expect.stringContaining('"archive"'),
      expect.stringContaining('"orders"'),
    ]);
    expect(report.dependencies).toMatchObject({ broken: ["db"], undescribed: [] });
    expect(stdout).toContain("archive | the database has failed");
    expect(await remainsOf(run, folder)).toEqual([]);
  });

  test("does not start if another program has a port that it publishes", async ({
    folder,
    onTestFinished,
  }) => {
    const { port } = new URL((await startWitness(1, onTestFinished)).url);
    const { code, stderr } = await startRun(folder, { compose: EXAMPLE }, { PORT: port }).exited;
    expect(code).toBe(2);
    expect(stderr).toContain(`Port ${port}, which the service orders publishes, is not free.`);
  });
});

describe.skipIf(isSkipped)("beside the user's running stack", () => {
  const OPTIONS = {
    compose: SHOP_FILE,
    feed: "topic:orders",
    expect: String.raw`stdout:done (\d+)`,
  };
  const stateOfStack = (): Promise<string[]> =>
    Promise.all(
      [
        `inspect --format {{.Id}},{{.State.Status}},{{.State.StartedAt}} ${SHOP}-store`,
        `image inspect --format {{.Id}},{{.RepoTags}} ${SHOP}-app`,
        `exec ${SHOP}-store ls /named /outside`,
      ].map(docker),
    );
  let before: string[];

  beforeAll(async () => {
    await docker(`volume create ${SHOP}-outside`);
    await shop("build -q worker");
    await shop("up -d store");
    await docker(`exec ${SHOP}-store touch /named/mine /outside/mine`);
    before = await stateOfStack();
  });

  afterAll(async () => {
    await shop("down --volumes");
    await docker(`volume rm ${SHOP}-outside`);
    await docker(`image rm ${SHOP}-app`);
  });

  async function expectNoTrace(run: CliProcess, folder: string): Promise<void> {
    expect(await remainsOf(run, folder)).toEqual([]);
    expect(await stateOfStack()).toEqual(before);
  }

  test("faults hit the container that sent the request, and a replay repeats them", async ({
    folder,
  }) => {
    const run = startRun(folder, {
      ...OPTIONS,
      instances: 2,
      reset:
        "docker compose exec -T store sh -c 'test ! -e /named/mine && touch /named/x /outside/x'",
      faults: ["application-freeze", "application-scale", "application-crash"],
    });
    const { code, stdout, stderr } = await run.exited;
    expect(code, stdout + stderr).toBe(0);
    // The job has created the topic with four partitions before the feed could create it with one.
    expect(stdout).toMatch(/worker#2 \| done \d+/);
    expect(stdout).toMatch(/done \d+ 3$/m);
    const directory = join(folder, "holdfast-report");
    const steps = reportIn(directory)
      .run.scenarios.flatMap((each) => each.steps)
      .join("\n");
    expect(steps).toMatch(/"worker#\d" was frozen.*\n.*the other members took over/);
    expect(steps).toContain('It joined group "shop" during traffic.');
    expect(stdout).toContain("logging in with hunter$2-of-the-shop");
    expect(JSON.stringify(contentsOf(directory))).not.toContain("2-of-the-shop");
    await expectNoTrace(run, folder);

    const replay = new CliProcess("replay holdfast-report", {
      folder,
      env: { SHOP, TMPDIR: folder },
    });
    expect((await replay.exited).code, replay.stdout + replay.stderr).toBe(0);
    await expectNoTrace(replay, folder);
  });

  test("a container restarts through its one bootstrap address while a node is down", async ({
    folder,
  }) => {
    const steps = [
      { fault: { kind: "kill", nodes: [1] }, keep: true },
      { fault: { kind: "application-crash" }, keep: true },
      { trigger: { operation: "OffsetCommit" }, fault: { kind: "application-restart" } },
    ];
    writeFileSync(join(folder, "plan.json"), JSON.stringify({ version: 1, steps }));
    const { code, stdout, stderr } = await startRun(folder, { ...OPTIONS, plan: "plan.json" })
      .exited;
    expect(code, stdout + stderr).toBe(0);
    // A kill between an output and its commit makes the consumer print that output again.
    const kinds = kindsOf(reportIn(join(folder, "holdfast-report")));
    expect(kinds.filter((kind) => kind !== "duplicated")).toEqual([]);
  });

  test("a second file adds a job, and a client that is not recognized", async ({ folder }) => {
    const common = { image: "node:26-trixie-slim", extra_hosts: ["other:127.0.0.1"] };
    const connect = "net.connect(29092, 'events').on('connect', process.exit)";
    const services = {
      seed: {
        ...common,
        command: "cat /greeting /run/secrets/login",
        configs: ["greeting"],
        secrets: ["login"],
        depends_on: ["broker"],
      },
      stray: { ...common, command: ["node", "-e", connect] },
    };
    const configs = { greeting: { content: "costs $$${PRICE}\n" } };
    const secrets = { login: { file: join(folder, "login.txt") } };
    writeFileSync(join(folder, "login.txt"), "error-open-sesame\n");
    writeFileSync(join(folder, "more.yaml"), JSON.stringify({ services, configs, secrets }));
    const options = {
      ...OPTIONS,
      compose: [SHOP_FILE, "more.yaml"],
      env: { PRICE: "5" },
      faults: "application-crash",
    };
    const { code, stdout, stderr } = await startRun(folder, options).exited;
    expect(code, stdout + stderr).toBe(4);
    expect(stdout).toContain("seed | costs $5");
    expect(stdout).toContain("seed | error-open-sesame");
    const saved = JSON.stringify(contentsOf(join(folder, "holdfast-report")));
    expect(saved).toContain("costs $5");
    expect(saved).not.toContain("open-sesame");
    const { doubts, warnings } = reportIn(join(folder, "holdfast-report"));
    expect(warnings.map(({ message }) => message)).toContain(
      '"seed" finished before the faults, and was not restarted.',
    );
    expect(doubts.map(({ reason }) => reason)).toEqual([
      expect.stringContaining("stray connected to Kafka, but was not recognized"),
    ]);
  });

  test("services get the given roles, also in a replay, and one with a port is scaled", async ({
    folder,
  }) => {
    const [port = 0] = await freePorts(1);
    const node = (script: string) => ({
      image: "node:26-trixie-slim",
      init: true,
      command: ["node", "-e", script],
    });
    const connect =
      "net.connect(29092, 'events').on('error', () => {}); setInterval(() => {}, 1e3);";
    const services = {
      worker: { ports: [`127.0.0.1:${port}:8080`], networks: ["backend", "default"] },
      // It becomes healthy only if it has its configuration, and can write beside it.
      clickhouse: {
        ...node(`fs.copyFileSync('/data/users.xml', '/data/state'); ${connect}`),
        volumes: [`${join(folder, "config")}:/data`],
        healthcheck: { test: "test -e /data/state", interval: "1s" },
      },
      shoppers: {
        ...node(`console.log('shopping'); ${connect}`),
        restart: "always",
        depends_on: { clickhouse: { condition: "service_healthy" } },
      },
      backoffice: { image: "never-pulled", depends_on: ["broker"] },
    };
    mkdirSync(join(folder, "config"));
    writeFileSync(join(folder, "config/users.xml"), "<users/>");
    writeFileSync(join(folder, "more.yaml"), JSON.stringify({ services }));
    const run = startRun(folder, {
      ...OPTIONS,
      compose: [SHOP_FILE, "more.yaml"],
      services: { clickhouse: "dependency", shoppers: "driver", backoffice: "off" },
      instances: 2,
      reset: `docker inspect $(docker compose ps -aq worker) | grep 'HostPort.*${port}'`,
      faults: "application-scale",
    });
    const { code, stdout, stderr } = await run.exited;
    expect(code, stdout + stderr).toBe(0);
    expect(stdout).toContain("shoppers | shopping");
    expect(stdout).toMatch(/worker#1 \| done \d+/);
    expect(stdout).toMatch(/worker#2 \| done \d+/);
    expect(stdout + stderr).toMatch(/roles are guessed[^}]*worker:\s+application/);
    expect(readdirSync(join(folder, "config"))).toEqual(["users.xml"]);
    await expectNoTrace(run, folder);

    const replay = new CliProcess("replay holdfast-report", {
      folder,
      env: { SHOP, TMPDIR: folder },
    });
    expect((await replay.exited).code, replay.stdout + replay.stderr).toBe(0);
  });

  test.for(["SIGINT", "SIGKILL"] as const)(
    "%s leaves nothing behind",
    async (signal, { folder }) => {
      const run = startRun(folder, { ...OPTIONS, duration: "1h" });
      await run.waitFor(/done \d+/);
      expect(await remainsOf(run, folder)).not.toEqual([]);
      run.child.kill(signal);
      expect((await run.exited).code).toBe(signal === "SIGINT" ? 130 : signal);
      if (signal === "SIGKILL")
        await until(async () => (await remainsOf(run, folder)).length === 0, "the project is gone");
      await expectNoTrace(run, folder);
    },
  );

  test("does not start if another program has the port at which a process expects Kafka", async ({
    folder,
    onTestFinished,
  }) => {
    const server = createServer().listen(0, "0.0.0.0");
    await once(server, "listening");
    onTestFinished(() => void server.close());
    const { port } = server.address() as AddressInfo;
    const services = { broker: { ports: [`${port}:9092`] } };
    writeFileSync(join(folder, "more.yaml"), JSON.stringify({ services }));
    const run = startRun(folder, {
      ...OPTIONS,
      compose: [SHOP_FILE, "more.yaml"],
      processes: { idle: { command: ["sleep", "600"] } },
    });
    expect((await run.exited).code).toBe(2);
    expect(run.stderr).toContain(`Cannot stand in for Kafka on port ${port}`);
    await expectNoTrace(run, folder);
  });

  test("does not start without the forwarder's image", async ({ folder }) => {
    const run = startRun(folder, OPTIONS, { HOLDFAST_FORWARDER_IMAGE: "127.0.0.1:1/absent" });
    expect((await run.exited).code).toBe(1);
    expect(run.stderr).toMatch(/the image 127.0.0.1:1\/absent .* set HOLDFAST_FORWARDER_IMAGE/);
    await expectNoTrace(run, folder);
  });

  test("the forwarder is the only link to this machine, and its exit is not blamed on the application", async ({
    folder,
  }) => {
    const run = startRun(folder, { ...OPTIONS, duration: "1h" });
    await run.waitFor(/done \d+/);
    const project = projectOf(run);
    const network = await docker(`network inspect --format {{.Id}} ${project}_holdfast`);
    const ownAddresses = networkInterfaces()[`br-${network.slice(0, 12)}`] ?? [];
    expect(ownAddresses.filter(({ family }) => family === "IPv4")).toEqual([]);
    expect(await docker(`port ${project}_forwarder`)).toBe("");

    await docker(`kill ${project}_forwarder`);
    expect((await run.exited).code, run.stdout + run.stderr).toBe(1);
    expect(run.stderr).toContain("connects the project to Holdfast has exited");
    await expectNoTrace(run, folder);
  });

  test("fails if the application swallows the errors of its store", async ({ folder }) => {
    const [port = 0] = await freePorts(1);
    const services = {
      worker: { environment: { STORE: "http://ledger/" }, depends_on: ["ledger"] },
      ledger: {
        image: "node:26-trixie-slim",
        init: true,
        command: "node /ledger.mjs",
        volumes: [`${resolve("test/e2e/docker/shop/ledger.js")}:/ledger.mjs:ro`],
        healthcheck: { test: "bash -c '</dev/tcp/127.0.0.1/80'", interval: "1s", retries: 60 },
        ports: [`127.0.0.1:${port}:80`],
      },
    };
    writeFileSync(join(folder, "more.yaml"), JSON.stringify({ services }));
    const { code, stdout, stderr } = await startRun(folder, {
      ...OPTIONS,
      compose: [SHOP_FILE, "more.yaml"],
      // The relay has to find the new container.
      reset: "docker compose up --wait --force-recreate --remove-orphans ledger",
      expect: `http://127.0.0.1:${port}/`,
      faults: "dependency-down",
      outage: "5s",
    }).exited;
    expect(code, stdout + stderr).toBe(3);
    const { findings, dependencies } = reportIn(join(folder, "holdfast-report"));
    const missing = findings.filter(({ kind }) => kind === "missing");
    expect(dependencies?.broken).toEqual(["ledger"]);
    expect(missing).not.toEqual([]);
    for (const { trace } of missing) expect(stdout).toContain(`dropped ${trace.record}\n`);
  });

  test("does not pass if the engine cannot pause a container", async ({ folder }) => {
    const env = isolatedDocker(folder, { pause: "echo no freezer >&2; exit 1" });
    const options = { ...OPTIONS, faults: "application-crash" };
    const { code, stdout, stderr } = await startRun(folder, options, env).exited;
    expect(code, stdout + stderr).toBe(4);
    expect(reportIn(join(folder, "holdfast-report")).doubts[0]?.reason).toContain(
      '"docker pause" failed for worker (no freezer)',
    );
  });

  test("goes on without the optional dependencies that are inactive or fail", async ({
    folder,
  }) => {
    const common = { image: "node:26-trixie-slim", command: "sleep infinity", init: true };
    const optional = (condition: string) => ({ condition, required: false });
    const services = {
      tracing: { ...common, profiles: ["debug"] },
      warmup: { ...common, command: ["sh", "-c", "echo no cache; exit 7"] },
      metrics: { ...common, healthcheck: { test: "false", interval: "1s", retries: 1 } },
      smoke: { ...common, command: ["sh", "-c", "exit 3"], depends_on: ["worker"] },
      last: { ...common, depends_on: { smoke: optional("service_completed_successfully") } },
      worker: {
        depends_on: {
          tracing: optional("service_started"),
          warmup: optional("service_completed_successfully"),
          metrics: optional("service_healthy"),
        },
      },
    };
    writeFileSync(join(folder, "more.yaml"), JSON.stringify({ services }));
    const options = { ...OPTIONS, compose: [SHOP_FILE, "more.yaml"], faults: "application-crash" };
    const { code, stdout, stderr } = await startRun(folder, options).exited;
    expect(code, stdout + stderr).toBe(0);
    expect(stderr).toContain("The optional service warmup exited with code 7 (no cache).");
    expect(stderr).toContain("The optional service metrics is unhealthy.");
    expect(
      reportIn(join(folder, "holdfast-report")).warnings.map(({ message }) => message),
    ).toContain("The optional service smoke exited with code 3. The run goes on without it.");
  });

  test("a job that fails ends the run with its output, and leaves nothing behind", async ({
    folder,
  }) => {
    const run = startRun(folder, OPTIONS, { JOB: "dance" });
    expect((await run.exited).code).toBe(1);
    expect(run.stderr).toContain("The service topics exited with code 7 (unknown task dance).");
    await expectNoTrace(run, folder);
  });

  test.for([
    [{ compose: "absent.yaml" }, {}, "The Compose file absent.yaml does not exist."],
    [{ compose: "holdfast.yaml" }, {}, "Compose cannot read holdfast.yaml"],
    [OPTIONS, { PATH: "/absent" }, 'The command "docker compose" is not available.'],
    [OPTIONS, { DOCKER_HOST: "unix:///absent" }, "Cannot reach the Docker engine"],
  ] as const)("rejects %j with %j", async ([options, env, message], { folder }) => {
    const { code, stderr } = await startRun(folder, options, env).exited;
    expect([code, stderr]).toEqual([2, expect.stringContaining(message)]);
  });
});
