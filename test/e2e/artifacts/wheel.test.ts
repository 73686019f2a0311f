import { readdirSync } from "node:fs";
import { join } from "node:path";
import { afterAll, afterEach, beforeAll, expect, test } from "vitest";
import { edited, fileOn } from "../../support/edited-example.ts";
import { artifact, UserWithoutNode } from "./user.ts";

const EXAMPLE = "examples/pytest";
const SOURCES = "packages/python";

/** A test that leaves behind a subprocess and a forked process, both of which end with its stdin. */
const HANGING_TEST = `
import os, subprocess

def test_hangs(holdfast):
    subprocess.Popen(["cat"], close_fds=False)
    if os.fork() == 0:
        os.read(0, 1)
        os._exit(0)
    print("The test is running", flush=True)
    os.read(0, 1)
`;

let user: UserWithoutNode;
let wheel: string;
/** The environment of an activated virtual environment. */
let env: { readonly PATH: string };

beforeAll(async () => {
  user = await UserWithoutNode.create();
  wheel = await user.copy(artifact(/^holdfast_kafka-.*-py3-none-(manylinux|macosx)_.*\.whl$/));
  await user.copy(EXAMPLE, EXAMPLE);
  await user.copy(SOURCES, SOURCES);
  await user.outputOf("python3", ["-m", "venv", "venv"]);
  env = { PATH: `${user.home}/venv/bin:${user.env["PATH"]}` };
  const requirements = ["-r", `${SOURCES}/requirements-dev.txt`];
  await user.outputOf("pip", ["install", "--no-compile", wheel, ...requirements], { env });
}, 600_000);
afterEach(() => user.expectNothingRunning());
afterAll(() => user.remove());

test("the plugin catches the example's lossy producer and passes its twin, under pytest-xdist", async () => {
  const output = await user.outputOf("pytest", ["-n", "2"], { env, folder: EXAMPLE });
  expect(output).toContain("2 passed");
  // The kafka profile assumes nothing.
  expect(output).not.toContain("holdfast: Assumed");
});

// The rehearsal follows the page, and so runs this test unchanged.
test("the start page's first test lists lost orders with acks=1 and no idempotence", async () => {
  const name = "test_kill_leader.py";
  const lossy = edited(fileOn("docs/testing/start-python.md", name), {
    '"acks": "all"': '"acks": "1"',
    '"enable.idempotence": True': '"enable.idempotence": False',
  });
  await user.write(`start/${name}`, lossy);
  const { exitCode, stdout } = await user.run("pytest", [name], { env, folder: "start" });

  expect(stdout).toMatch(/^> +assert lost == \[\]\nE +AssertionError: assert \['order-\d+'/m);
  expect(exitCode).toBe(1);
});

test("the package passes its own tests, and agrees with the OpenAPI document", async () => {
  const output = await user.outputOf("pytest", ["-W", "error"], { env, folder: SOURCES });
  expect(output).toMatch(/= \d+ passed in /);
});

test("the package passes mypy and ruff, and its types reach a user's tests", async () => {
  await user.outputOf("ruff", ["check"], { env, folder: SOURCES });
  await user.outputOf("ruff", ["format", "--check"], { env, folder: SOURCES });
  await user.outputOf("mypy", [], { env, folder: SOURCES });
  await user.write("typo.py", 'import holdfast_kafka as h\nh.Cluster("", "").scenario("lost-ak")');
  const { stdout } = await user.run("mypy", ["--strict", "typo.py"], { env });
  expect(stdout).toMatch(/incompatible type "Literal\['lost-ak'\]"[^]*Found 1 error/);
});

test("kill -9 of pytest stops the cluster, although the test's children live on", async () => {
  await user.write("hanging/test_hangs.py", HANGING_TEST);
  // Node closes the stdin of a child that has exited, so the shell stays to keep it open.
  const script = 'exec 3<&0; pytest -s <&3 & echo "pid $!"; read -r line';
  const shell = user.start("sh", ["-c", script], { env, folder: "hanging" });
  const [, pid] = await shell.waitFor(/pid (\d+)[^]*The test is running/);
  expect(engineProcesses().length).toBeGreaterThan(3);
  process.kill(Number(pid), "SIGKILL");

  await expect.poll(engineProcesses, { timeout: 60_000, interval: 250 }).toEqual([]);
  expect(temporaryDirectories()).toEqual([]);
  expect(user.processes().map(({ command }) => command)).toEqual(
    expect.arrayContaining(["cat", expect.stringMatching(/bin\/pytest -s$/)]),
  );
  shell.child.stdin?.end();
});

test("kill -9 of Python while the cluster starts leaves nothing behind", async () => {
  const script = "import holdfast_kafka\nwith holdfast_kafka.start_cluster(): input()";
  const python = user.start("python", ["-c", script], { env });
  await expect.poll(temporaryDirectories, { timeout: 60_000, interval: 10 }).not.toEqual([]);
  python.child.kill("SIGKILL");
  await user.expectNothingRunning();
  expect(temporaryDirectories()).toEqual([]);
});

test("the command becomes the engine, and so gets its signals", async () => {
  const args = ["-m", "holdfast_kafka", "cluster", "up", "--temporary", "--nodes", "1"];
  const cluster = user.start("python", args, { env });
  await cluster.waitFor(/The cluster is ready/);
  expect(engineProcesses().map(({ pid }) => pid)).toContain(cluster.child.pid);
  cluster.child.kill("SIGTERM");
  expect(await cluster.result).toMatchObject({ exitCode: 0 });
});

test("installed by uv, the command runs an application with an unchanged PATH", async () => {
  await user.outputOf("uv", ["venv", "--offline", "uv-venv"], { env });
  await user.outputOf("uv", ["pip", "install", "--offline", "--python", "uv-venv", wheel], { env });
  const application = ["sh", "-c", 'printf %s "$PATH" > path.txt'];
  await user.run("uv-venv/bin/holdfast", ["run", "--faults", "none", "--", ...application], {
    env,
  });
  expect(await user.outputOf("cat", ["path.txt"])).toBe(env.PATH);
});

function engineProcesses(): ReturnType<UserWithoutNode["processes"]> {
  return user.processes().filter(({ command }) => command.includes("holdfast_kafka/engine"));
}

function temporaryDirectories(): string[] {
  return readdirSync(join(user.home, "../tmp")).filter((name) => name.startsWith("holdfast-"));
}
