import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdir, readdir, readFile, rm, symlink, writeFile } from "node:fs/promises";
import { createServer, type AddressInfo } from "node:net";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { BrokerProcess, withTemporaryFolder } from "../../support/broker-process.ts";
import { isAlive, registerProcess } from "../../support/child-processes.ts";
import { until } from "../../support/until.ts";

interface ExitResult {
  readonly code: number | null;
  readonly output: string;
  readonly lines: readonly string[];
}

/** Runs `bin/broker` until it exits. */
function run(...args: readonly string[]): Promise<ExitResult> {
  return runWith({}, ...args);
}

/** Runs `bin/broker` with additional environment variables until it exits. */
async function runWith(
  environment: Readonly<Record<string, string>>,
  ...args: readonly string[]
): Promise<ExitResult> {
  const child = spawn(process.execPath, ["bin/broker", ...args], {
    stdio: ["ignore", "pipe", "pipe"],
    env: { ...process.env, ...environment },
  });
  let output = "";
  child.stdout.setEncoding("utf8").on("data", (text: string) => (output += text));
  child.stderr.setEncoding("utf8").on("data", (text: string) => (output += text));
  const [code] = (await once(child, "close")) as [number | null];
  return { code, output, lines: output.trimEnd().split("\n") };
}

function overrides(values: Readonly<Record<string, string | number>>): string[] {
  return Object.entries(values).flatMap(([key, value]) => ["--override", `${key}=${value}`]);
}

/** Returns the messages logged at the given level. */
function messages({ lines }: ExitResult, level: string): string[] {
  return lines
    .filter((line) => line.startsWith("{"))
    .map((line) => JSON.parse(line) as { level: string; msg: string })
    .filter((line) => line.level === level)
    .map(({ msg }) => msg);
}

describe("bin/broker command line", () => {
  test("--help lists the arguments and exit codes", async () => {
    const { code, output } = await run("--help");
    expect(code).toBe(0);
    expect(output).toContain("Usage: broker [FILE.properties] [--override KEY=VALUE]...");
    expect(output).toContain("78  Invalid configuration");
  });

  test("--version prints the package version", async () => {
    const manifest = JSON.parse(await readFile("package.json", "utf8")) as { version: string };
    expect(await run("--version")).toMatchObject({
      code: 0,
      output: `holdfast ${manifest.version}\n`,
    });
  });

  test.each([
    [["--port", "9092"], "--port"],
    [["a.properties", "b.properties"], "at most one properties file"],
    [["--override", "num.partitions"], "KEY=VALUE"],
  ])("exits with 2 on the usage error %j", async (args, mentioned) => {
    const { code, output } = await run(...args);
    expect(code).toBe(2);
    expect(output).toContain(mentioned);
    expect(output).toContain("broker --help");
  });

  test("reports an invalid config value with its file and line, and exits with 78", async () => {
    await withTemporaryFolder(async (folder) => {
      const file = join(folder, "server.properties");
      await writeFile(file, "node.id=1\n\nlog.segment.bytes=tiny\n");
      expect(await run(file)).toEqual({
        code: 78,
        output:
          `broker: invalid configuration: log.segment.bytes=tiny (${file}:3): ` +
          "must be an integer from 1048576 to 2147483647\n",
        lines: [expect.any(String)],
      });
    });
  });

  test("exits with 78 if the properties file does not exist", async () => {
    const { code, output } = await run("no-such.properties");
    expect(code).toBe(78);
    expect(output).toContain("Cannot read no-such.properties (ENOENT)");
  });
});

describe("bin/broker configuration", () => {
  test("--help-config describes a config key", async () => {
    const { code, output } = await run("--help-config", "log.flush.interval.messages");
    expect(code).toBe(0);
    expect(output).toMatch(
      /^log\.flush\.interval\.messages\n {4}long, default 9223372036854775807/,
    );
  });

  test("reads KAFKA_* environment variables, like Kafka's Docker image", async () => {
    expect(await runWith({ KAFKA_LOG_SEGMENT_BYTES: "tiny" })).toEqual({
      code: 78,
      output:
        "broker: invalid configuration: log.segment.bytes=tiny (KAFKA_LOG_SEGMENT_BYTES): " +
        "must be an integer from 1048576 to 2147483647\n",
      lines: [expect.any(String)],
    });
  });

  test.each([
    [{ listeners: "PLAINTEXT://0.0.0.0:9092" }, "Set advertised.listeners=PLAINTEXT://"],
    [{ "log.dirs": "" }, "log.dirs (--override) is empty. Set it to a data directory"],
    [{ "log.dirs": "/a,/a/" }, "log.dirs lists the same directory twice (/a)"],
    [
      { "group.min.session.timeout.ms": 2, "group.max.session.timeout.ms": 1 },
      "group.min.session.timeout.ms=2 must not be greater than group.max.session.timeout.ms=1",
    ],
  ])("rejects %j with a one-line error and exit code 78", async (values, mentioned) => {
    const { code, lines } = await run(...overrides(values));
    expect(code).toBe(78);
    expect(lines).toHaveLength(1);
    expect(lines[0]).toContain("broker: invalid configuration: ");
    expect(lines[0]).toContain(mentioned);
  });
});

describe("bin/broker startup failures", () => {
  test.each([
    ["PLAINTEXT", "PLAINTEXT://127.0.0.1:PORT", []],
    [
      ...(["CONTROLLER", "PLAINTEXT://127.0.0.1:0,CONTROLLER://127.0.0.1:PORT"] as const),
      ["config/node-1.properties"],
    ],
  ])("reports a %s port that is in use, and exits with 1", async (name, listeners, file) => {
    const server = createServer();
    server.listen(0, "127.0.0.1");
    await once(server, "listening");
    const { port } = server.address() as AddressInfo;
    try {
      await withTemporaryFolder(async (folder) => {
        const result = await run(
          ...file,
          ...overrides({ listeners: listeners.replace("PORT", String(port)), "log.dirs": folder }),
        );
        expect(result.code).toBe(1);
        expect(messages(result, "fatal")).toEqual([
          `Cannot bind listener ${name} to 127.0.0.1:${port}: the address is already in use. ` +
            "Stop the other process, or choose another port in listeners.",
        ]);
      });
    } finally {
      server.close();
    }
  });

  test("reports a listener address that is not local, and exits with 78", async () => {
    await withTemporaryFolder(async (folder) => {
      // An address from TEST-NET-1 (RFC 5737), which is never assigned to a host.
      const listeners = "PLAINTEXT://192.0.2.1:0";
      const result = await run(...overrides({ listeners, "log.dirs": folder }));
      expect(result.code).toBe(78);
      expect(messages(result, "fatal")).toEqual([
        "Cannot bind listener PLAINTEXT to 192.0.2.1:0: the address does not belong to this host. Use a local address in listeners.",
      ]);
    });
  });

  test("reports a log directory locked by another process, and exits with 1", async () => {
    await withTemporaryFolder(async (dataDirectory) => {
      const broker = await BrokerProcess.start({ dataDirectory });
      try {
        const result = await run(
          ...overrides({ listeners: "PLAINTEXT://127.0.0.1:0", "log.dirs": dataDirectory }),
        );
        expect(result.code).toBe(1);
        const fatal = messages(result, "fatal");
        expect(fatal).toHaveLength(1);
        expect(fatal[0]).toContain(dataDirectory);
      } finally {
        await broker.stop();
      }
    });
  });

  test("reports a log directory that belongs to another node.id, and exits with 78", async () => {
    await withTemporaryFolder(async (dataDirectory) => {
      const broker = await BrokerProcess.start({ dataDirectory });
      await broker.stop();
      const result = await run(
        ...overrides({
          listeners: "PLAINTEXT://127.0.0.1:0",
          "log.dirs": dataDirectory,
          "node.id": 2,
        }),
      );
      expect(result.code).toBe(78);
      const fatal = messages(result, "fatal");
      expect(fatal).toHaveLength(1);
      expect(fatal[0]).toContain(dataDirectory);
      expect(fatal[0]).toContain("node.id");
    });
  });
});

describe("bin/broker reports an unusable log directory and leaves it unchanged", () => {
  const start = (directories: string): Promise<ExitResult> =>
    run(...overrides({ listeners: "PLAINTEXT://127.0.0.1:0", "log.dirs": directories }));

  test("directory that cannot be created", async () => {
    const result = await start("/proc/holdfast");
    expect(result.code).toBe(78);
    const fatal = messages(result, "fatal");
    expect(fatal).toHaveLength(1);
    expect(fatal[0]).toMatch(
      /^log directory \/proc\/holdfast cannot be used \(.*\): make it writable/,
    );
  });

  test("path that is a regular file", async () => {
    await withTemporaryFolder(async (folder) => {
      const file = join(folder, "file");
      await writeFile(file, "precious");
      const result = await start(file);
      expect(result.code).toBe(78);
      expect(messages(result, "fatal")[0]).toContain(`log directory ${file} cannot be used`);
      expect(await readFile(file, "utf8")).toBe("precious");
    });
  });

  test("directory listed twice through a symlink", async () => {
    await withTemporaryFolder(async (folder) => {
      await mkdir(join(folder, "data"));
      await symlink(join(folder, "data"), join(folder, "link"));
      const result = await start(`${join(folder, "data")},${join(folder, "link")}`);
      expect(result.code).toBe(78);
      expect(messages(result, "fatal")[0]).toContain(
        "is listed twice in log.dirs under different paths",
      );
    });
  });

  test("directory with a corrupt meta.properties", async () => {
    await withTemporaryFolder(async (dataDirectory) => {
      const broker = await BrokerProcess.start({ dataDirectory });
      await broker.stop();
      const path = join(dataDirectory, "meta.properties");
      await writeFile(path, "version=1\ncluster.id");
      const result = await start(dataDirectory);
      expect(result.code).toBe(1);
      const fatal = messages(result, "fatal");
      expect(fatal).toHaveLength(1);
      expect(fatal[0]).toContain(path);
      expect(await readFile(path, "utf8")).toBe("version=1\ncluster.id");
    });
  });
});

describe("bin/broker process", () => {
  test("maps stack traces from the bundle to the sources", async () => {
    const script = `
      const { run } = require("./dist/bin/broker.js");
      process.on = () => {
        console.log(new Error("Example").stack);
        process.exit();
      };
      run([]);`;
    const child = spawn(process.execPath, ["--eval", script]);
    const chunks = (await child.stdout.toArray()) as Buffer[];
    expect(Buffer.concat(chunks).toString()).toMatch(
      /at (async )?main \(.*\/src\/server\/process\/main\.ts:\d+:\d+\)/,
    );
  });

  test("warns about an unreachable advertised listener and keeps running", async () => {
    await withTemporaryFolder(async (dataDirectory) => {
      const broker = await BrokerProcess.start({
        dataDirectory,
        overrides: {
          listeners: "PLAINTEXT://127.0.0.1:0",
          "advertised.listeners": "PLAINTEXT://no-such-host.invalid:9092",
        },
      });
      await broker.waitForOutput(
        "Cannot connect to no-such-host.invalid:9092, the advertised address of listener PLAINTEXT",
      );
      expect(await broker.stop()).toBe(0);
    });
  });

  test("warns if a single-node cluster cannot meet default.replication.factor", async () => {
    await withTemporaryFolder(async (dataDirectory) => {
      const overrides = { "default.replication.factor": 3 };
      const broker = await BrokerProcess.start({ dataDirectory, overrides });
      expect(await broker.stop()).toBe(0);
      expect(broker.output).toContain(
        "default.replication.factor=3 cannot be met by a single-node cluster",
      );
    });
  });

  test("logs its listeners, durability and next steps, and exits with 0 on SIGTERM", async () => {
    await withTemporaryFolder(async (dataDirectory) => {
      const broker = await BrokerProcess.start({ dataDirectory });
      expect(await broker.stop()).toBe(0);
      const { output } = broker;
      expect(output).toContain(`Listening on 127.0.0.1:${broker.port} (PLAINTEXT)`);
      expect(output).toContain(
        "Durability: acks=all requires 1 in-sync replica; " +
          "acks do not wait for fsync (log.flush.interval.messages is not set)",
      );
      expect(output).toContain("Kafka Server started");
      expect(output).toContain(`Connect a Kafka client to 127.0.0.1:${broker.port}`);
      expect(await readdir(dataDirectory)).toContain(".kafka_cleanshutdown");
    });
  });

  test("treats two simultaneous signals, as sent under npm, as one", async () => {
    await withTemporaryFolder(async (dataDirectory) => {
      const broker = await BrokerProcess.start({ dataDirectory });
      process.kill(broker.pid, "SIGINT");
      process.kill(broker.pid, "SIGTERM");
      expect(await broker.stop()).toBe(0);
      expect(broker.output).toContain('"msg":"Shutdown complete"');
    });
  });

  test("shuts down cleanly on SIGHUP", async () => {
    await withTemporaryFolder(async (dataDirectory) => {
      const broker = await BrokerProcess.start({ dataDirectory });
      process.kill(broker.pid, "SIGHUP");
      expect(await broker.exited).toBe(0);
      expect(await readdir(dataDirectory)).toContain(".kafka_cleanshutdown");
    });
  });

  test("shuts down cleanly when its terminal closes, even though SIGHUP normally reloads the fault file", async () => {
    await withTemporaryFolder(async (folder) => {
      const faults = join(folder, "faults.json");
      await writeFile(faults, "[]");
      const args = overrides({
        listeners: "PLAINTEXT://127.0.0.1:0",
        "holdfast.admin.address": "",
        "log.dirs": join(folder, "data"),
        "holdfast.disk.faults": faults,
      });
      const command = `echo pid $$; exec ${process.execPath} bin/broker ${args.join(" ")}`;
      const terminal = spawn("script", ["-qec", command, "/dev/null"]);
      registerProcess(terminal, folder);
      let output = "";
      terminal.stdout.on("data", (part) => (output += String(part)));
      await until(() => output.includes("Connect a Kafka client"), "the broker is listening");
      const pid = Number(/pid (\d+)/.exec(output)![1]);
      terminal.kill("SIGKILL");
      await until(() => !isAlive(pid), "the broker has exited");
      expect(await readdir(join(folder, "data"))).toContain(".kafka_cleanshutdown");
    });
  });

  test("exits on SIGTERM even if the emulated page cache cannot be written to a deleted directory", async () => {
    await withTemporaryFolder(async (folder) => {
      const dataDirectory = join(folder, "data");
      const overrides = { "holdfast.disk.page.cache": "process" };
      const broker = await BrokerProcess.start({ dataDirectory, overrides });
      await rm(dataDirectory, { recursive: true, maxRetries: 10 });
      expect(await broker.stop()).toBe(1);
      expect(broker.output).toContain("Failed to write back the emulated page cache");
    });
  });

  test("warns about unknown config keys and keeps running", async () => {
    await withTemporaryFolder(async (dataDirectory) => {
      const broker = await BrokerProcess.start({
        dataDirectory,
        overrides: { "log.segment.byte": 1 },
      });
      expect(await broker.stop()).toBe(0);
      expect(broker.output).toContain("did you mean log.segment.bytes?");
    });
  });
});
