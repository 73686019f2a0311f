import { once } from "node:events";
import { existsSync, statSync } from "node:fs";
import { mkdir, readdir, readFile, rm, symlink, writeFile } from "node:fs/promises";
import { type AddressInfo, createServer } from "node:net";
import { basename, join } from "node:path";
import { describe, expect, test } from "vitest";
import type { ClusterInfo } from "../../../src/kit/control/api/types.ts";
import { withTemporaryFolder } from "../../support/broker-process.ts";
import { isAlive } from "../../support/child-processes.ts";
import { CliProcess, holdfast, textWith } from "../../support/cli.ts";
import { valuesIn, write } from "../../support/cluster-process.ts";
import { expectPages } from "../../support/console-client.ts";
import { kafkaClient } from "../../support/kafkajs-log.ts";
import { outputOf } from "../../support/programs.ts";
import { until } from "../../support/until.ts";

const UP = "cluster up --base-port 0";
const NEVER_FLUSH =
  "--config log.flush.interval.messages=9223372036854775807 --config holdfast.disk.page.cache.age.ms=3600000";

/** Starts `cluster up` in the foreground, and resolves when the cluster is ready. */
async function up(folder: string, options = "") {
  const cli = new CliProcess(`${UP} ${options}`.trim(), { folder });
  const [, bootstrap] = await cli.waitFor(/^Bootstrap servers: (\S+)$[^]*is ready.*\n/m);
  return { cli, kafka: kafkaClient(...bootstrap!.split(",")), startOutput: cli.stdout };
}

async function pidsIn(folder: string): Promise<number[]> {
  const { stdout } = await holdfast("cluster status --json", { folder });
  return (JSON.parse(stdout) as ClusterInfo).nodes.map(({ pid }) => pid!);
}

/** Returns the files that hold the nodes' unsynced writes. */
async function pageCacheFilesIn(folder: string): Promise<string[]> {
  const paths = await readdir(join(folder, "data"), { recursive: true });
  return paths.filter((path) => path.includes(".page-cache"));
}

const wasShutDownCleanly = (folder: string, nodeId: number): boolean =>
  existsSync(join(folder, "data", `node-${nodeId}`, ".kafka_cleanshutdown"));

describe("holdfast cluster up --temporary", () => {
  const TEMPORARY = "cluster up --temporary --json --nodes 1";

  test("stops when stdin ends, and leaves no process and no file", async () => {
    await withTemporaryFolder(async (folder) => {
      const cli = new CliProcess(TEMPORARY, { folder, env: { TMPDIR: folder } });
      const [line] = await cli.waitFor(/.*\n/);
      const { nodes, dataDir, profile } = JSON.parse(line) as ClusterInfo;
      expect(profile).toBe("kafka");
      expect(await readdir(folder)).toEqual([basename(dataDir)]);
      cli.child.stdin.end();
      expect(await cli.exited).toMatchObject({ code: 0 });
      expect(isAlive(nodes[0]!.pid!)).toBe(false);
      expect(await readdir(folder)).toEqual([]);
    });
  });

  test("fails if its supervisor dies", async () => {
    await withTemporaryFolder(async (folder) => {
      const cli = new CliProcess(TEMPORARY, { folder, env: { TMPDIR: folder } });
      const [line] = await cli.waitFor(/.*\n/);
      const { nodes } = JSON.parse(line) as ClusterInfo;
      const supervisor = await outputOf("ps", ["-o", "ppid=", "-p", String(nodes[0]!.pid)]);
      process.kill(Number(supervisor), "SIGKILL");
      const stdout = textWith("supervisor process exited with SIGKILL");
      expect(await cli.exited).toMatchObject({ code: 1, stdout });
    });
  });

  test("stops if its parent has closed all pipes before the cluster was ready", async () => {
    await withTemporaryFolder(async (folder) => {
      const cli = new CliProcess(TEMPORARY, { folder, env: { TMPDIR: folder } });
      for (const pipe of cli.child.stdio) pipe?.destroy();
      expect(await cli.exited).toMatchObject({ code: 0 });
      expect(await readdir(folder)).toEqual([]);
    });
  });
});

describe("holdfast cluster up", () => {
  test("runs piped lines in order, and power-off all includes a killed node", async () => {
    await withTemporaryFolder(async (folder) => {
      const { cli, kafka, startOutput } = await up(folder, `--topic t ${NEVER_FLUSH}`);
      await expectPages(/^Console: +(\S+)$/m.exec(startOutput)![1]!);
      await write(kafka, "t", ["unsynced"]);
      expect(await pageCacheFilesIn(folder)).toContainEqual(textWith("node-3"));
      cli.child.stdin.write("kill 2\nstart 2\n\n# A comment\nkill 3\npower-off all\n");
      await cli.waitFor(/node 3: powered-off\n/);
      expect(cli.stdout.slice(startOutput.length).trimEnd().split("\n")).toEqual([
        ...["node 2: killed", "node 2: running", "node 3: killed"],
        ...["node 1: powered-off", "node 2: powered-off", "node 3: powered-off"],
      ]);
      expect(await pageCacheFilesIn(folder)).toEqual([]);
      cli.child.stdin.write("quit\nkill 1\n");
      expect(await cli.exited).toMatchObject({
        code: 0,
        stdout: textWith(/The cluster has stopped$/),
      });
    });
  });

  test("outlives the end of stdin, stops cleanly on Ctrl-C, and resumes with its nodes and data", async () => {
    await withTemporaryFolder(async (folder) => {
      const first = await up(folder, "--nodes 1 --config holdfast.log.level=error");
      expect(first.startOutput).toMatch(/^Profile: +durable$/m);
      first.cli.child.stdin.end("status\n");
      await first.cli.waitFor(/running, active controller/);
      await write(first.kafka, "t", ["1", "2"]);
      expect(await holdfast(UP, { folder })).toMatchObject({
        code: 1,
        stderr: textWith("A cluster is already running in data"),
      });
      first.cli.child.kill("SIGINT");
      expect(await first.cli.exited).toMatchObject({ code: 0 });
      expect(wasShutDownCleanly(folder, 1)).toBe(true);
      expect(existsSync(join(folder, "data", "control-url"))).toBe(false);

      const second = await up(folder);
      expect(await valuesIn(second.kafka, "t")).toEqual(["1", "2"]);
      expect(await pidsIn(folder)).toHaveLength(1);
      expect(await holdfast("cluster down", { folder })).toMatchObject({ code: 0 });
      expect(wasShutDownCleanly(folder, 1)).toBe(true);
      expect(await second.cli.exited).toMatchObject({ code: 0 });
    });
  });

  test("prints working URLs, startup warnings and crashes, and exits with a failed line's code", async () => {
    await withTemporaryFolder(async (folder) => {
      await writeFile(join(folder, "tls.properties"), "ssl.keystore.type=PEM\n");
      const { cli, startOutput } = await up(folder, "tls.properties");
      // On a slow machine the nodes also warn that they are still waiting for each other.
      const warnings = startOutput.match(/^warning(?!.*quorum has not formed yet).*/gm);
      expect(warnings).toEqual([textWith("ssl.keystore.type")]);
      const urls = startOutput.match(/http:\S+\/(readyz|metrics)/g)!;
      const statuses = urls.map(async (url) => (await fetch(url)).status);
      expect(await Promise.all(statuses)).toEqual(Array(6).fill(200));

      cli.child.stdin.write("inject-disk-fault 1 error --operation datasync --sticky\n");
      cli.child.stdin.write("create-topic t\n");
      await cli.waitFor(/^node 1: crashed: .*metadata log/m);
      cli.child.stdin.write("kil 1\ndown\n");
      expect(await cli.exited).toMatchObject({
        code: 2,
        stderr: textWith("Did you mean kill?"),
      });
    });
  });

  test("takes its nodes along when it is killed, and the file that it leaves is ignored", async () => {
    await withTemporaryFolder(async (folder) => {
      const { cli } = await up(folder, "--nodes 1");
      const [pid] = await pidsIn(folder);
      await holdfast("cluster pause 1", { folder });
      cli.child.kill("SIGKILL");
      await until(() => !isAlive(pid!), "the paused node has exited");
      await until(
        async () =>
          /No cluster is running/.test((await holdfast("cluster status", { folder })).stderr),
        "the control API has closed",
      );
      expect(existsSync(join(folder, "data", "control-url"))).toBe(true);
      await up(folder);
      await holdfast("cluster down", { folder });
    });
  });

  test("--detach leaves a cluster that commands find by directory, option or environment", async () => {
    await withTemporaryFolder(async (folder) => {
      const env = { HOLDFAST_CONTROL_TOKEN: "secret" };
      const run = (line: string, more = {}) => holdfast(line, { folder, env: { ...env, ...more } });
      const started = await run(
        `${UP} --detach --json --nodes 1 --data-dir a --advertise 1=127.0.0.1:1`,
      );
      const { controlUrl, nodes, ...rest } = JSON.parse(started.stdout) as ClusterInfo;
      try {
        expect(rest).toMatchObject({ event: "ready", bootstrapServers: "127.0.0.1:1" });
        expect(await readFile(join(folder, "a", "control-url"), "utf8")).toBe(`${controlUrl}\n`);
        expect(statSync(join(folder, "a", "control-url")).mode & 0o777).toBe(0o600);
        // The URL file of a dead cluster, whose port this cluster has taken over.
        await mkdir(join(folder, "b"));
        await writeFile(join(folder, "b", "control-url"), controlUrl);
        const { origin } = new URL(controlUrl);
        await mkdir(join(folder, "c"));
        await writeFile(join(folder, "c", "control-url"), `${origin}/old-token`);
        const results = await Promise.all([
          holdfast("cluster wait-until-healthy --data-dir a", { folder }),
          run(`cluster wait-until-healthy --url ${origin}`),
          holdfast("cluster wait-until-healthy", { env: { HOLDFAST_CONTROL_URL: controlUrl } }),
          run(`cluster wait-until-healthy --url ${origin}`, { HOLDFAST_CONTROL_TOKEN: "wrong" }),
          run("cluster kill 1 --data-dir b", { HOLDFAST_CONTROL_URL: controlUrl }),
          run("cluster kill 1 --data-dir c"),
        ]);
        expect(results).toMatchObject([
          ...[{ code: 0 }, { code: 0 }, { code: 0 }],
          { code: 1, stderr: textWith("token") },
          { code: 1, stderr: textWith("No cluster is running in b") },
          { code: 1, stderr: textWith("No cluster is running in c") },
        ]);
      } finally {
        await run("cluster down --data-dir a");
      }
      expect(isAlive(nodes[0]!.pid!)).toBe(false);
      expect(existsSync(join(folder, "a", "control-url"))).toBe(false);
    });
  });

  test("keeps running when a node's log file is on a full disk", async () => {
    await withTemporaryFolder(async (folder) => {
      const first = await up(folder, "--nodes 1 --profile kafka");
      first.cli.child.stdin.write("down\n");
      await first.cli.exited;
      await rm(join(folder, "data", "node-1.log"));
      await symlink("/dev/full", join(folder, "data", "node-1.log"));
      const { cli, startOutput } = await up(folder);
      expect(startOutput).toMatch(/^Profile: +kafka$/m);
      cli.child.stdin.write("restart 1\ndown\n");
      expect(await cli.exited).toMatchObject({
        code: 0,
        stdout: textWith("node 1: running"),
      });
    });
  });
});

describe("holdfast cluster up fails with the cause and its exit code", () => {
  test.each([
    ["--config num.partitions=many", 78, "num.partitions=many"],
    ["missing.properties", 78, "Cannot read missing.properties"],
    ["--config log.flush.interval.message=1", 78, "log.flush.interval.messages"],
    ["--config log.dirs=/x", 78, "log.dirs"],
    ["--config flush", 2, "Expected KEY=VALUE"],
    ["--data-dir /proc/holdfast", 1, "/proc/holdfast"],
  ])("%s", async (options, code, cause) => {
    await withTemporaryFolder(async (folder) => {
      expect(await holdfast(`${UP} --nodes 1 ${options}`, { folder })).toMatchObject({
        code,
        stdout: "",
        stderr: textWith(cause),
      });
    });
  });

  test("a port in use", async () => {
    await withTemporaryFolder(async (folder) => {
      const other = createServer().listen(0, "127.0.0.1");
      await once(other, "listening");
      const { port } = other.address() as AddressInfo;
      const result = await holdfast(`cluster up --nodes 1 --base-port ${port} --json`, { folder });
      other.close();
      expect(result.code).toBe(1);
      expect(JSON.parse(result.stdout)).toEqual({
        error: { code: "START_FAILED", message: textWith(String(port)) },
      });
    });
  });
});
