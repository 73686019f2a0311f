import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setImmediate } from "node:timers/promises";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import type { RunOptions } from "../../../../../src/run/engine/options/options.ts";
import { Application } from "../../../../../src/run/application/processes/application.ts";
import { Instance } from "../../../../../src/run/application/processes/instance.ts";
import { until } from "../../../../support/until.ts";
import { applicationSpecOf } from "../../../../../src/run/application/processes/spec.ts";

const NEVER = new AbortController().signal;
const WAIT = "exec sleep 1000";

const sh = (script: string): string[] => ["/bin/sh", "-c", script];

function setUp(options: RunOptions) {
  const directory = mkdtempSync(join(tmpdir(), "holdfast-processes-"));
  const lines: string[] = [];
  const warnings: string[] = [];
  const expired: number[] = [];
  const application = new Application({
    timeline: { append: () => undefined },
    application: applicationSpecOf(() => options),
    isFedOnStdin: options.feed === "stdin",
    startTimeoutMs: options.startTimeoutMs ?? 60_000,
    bootstrapServers: "b:1",
    env: { DIR: directory },
    onLine: ({ process, text }) => lines.push(`${process}: ${text}`),
    expireClients: ({ clientPorts }) =>
      Promise.resolve(expired.push(...clientPorts)).then(() => []),
    onOutput: () => undefined,
    onWarning: (sentence) => warnings.push(sentence),
  });
  onTestFinished(() => application.stop().then(() => rmSync(directory, { recursive: true })));
  const start = (timeoutMs = Infinity) => application.start(timeoutMs, NEVER);
  const untilLines = (count: number) => until(() => lines.length >= count, `${count} lines came`);
  return { application, expired, lines, warnings, start, untilLines };
}

test("the servers of an application are neither its clients nor its own listeners", async () => {
  const server = createServer((socket) => socket.on("error", () => null)).listen(0, "127.0.0.1");
  await once(server, "listening");
  onTestFinished(() => void server.close());
  const { port } = server.address() as AddressInfo;
  const script = `const own = net.createServer(() => net.connect(${port}, "127.0.0.1", () => console.log("connected")));
    own.listen(0, "127.0.0.1", () => net.connect(own.address().port, "127.0.0.1"));`;
  const { application, start, untilLines } = setUp({ command: [process.execPath, "-e", script] });
  await start();
  await untilLines(1);
  expect(await application.servers()).toEqual([{ host: "127.0.0.1", port }]);
});

test("a client of a listener that has closed is no server", async () => {
  const script = `const own = net.createServer(() => (own.close(), console.log("closed")));
    own.listen(0, "127.0.0.1", () => console.log("listening"));`;
  const { application, start, untilLines } = setUp({ command: [process.execPath, "-e", script] });
  await start();
  await untilLines(1);
  await application.servers();
  const [port] = await application.listeningPorts();
  const client = connect(port!, "127.0.0.1").on("error", () => null);
  onTestFinished(() => void client.destroy());
  await untilLines(2);
  expect(await application.servers()).toEqual([]);
});

describe("a command", () => {
  test("gets the brokers, and ends with all its output and its exit code", async () => {
    const command = sh("echo {brokers} $SPRING_KAFKA_BOOTSTRAP_SERVERS; printf last; exit 7");
    const { application, lines, start } = setUp({ command });
    await start();
    expect(await application.exited).toMatchObject({ status: "exited with code 7", code: 7 });
    expect(lines).toEqual(["application: b:1 b:1", "application: last"]);
  });

  test("gets the brokers as an array and one by one, and keeps a variable of the shell", async () => {
    const command = sh("echo '{brokers.json}' {brokers.1} '${brokers}' $SEEDS");
    const { application, lines, start } = setUp({ command, env: { SEEDS: "{brokers.json}" } });
    await start();
    await application.exited;
    expect(lines).toEqual(['application: ["b:1"] b:1 ${brokers} ["b:1"]']);
  });

  test("with repeat runs again until it fails", async () => {
    const command = sh("echo run; mkdir $DIR/first 2>/dev/null");
    const { application, lines, start } = setUp({ command, repeat: true });
    await start();
    expect(await application.exited).toMatchObject({ code: 1 });
    expect(lines).toHaveLength(2);
  });

  test("with repeat succeeds after stopRepeating", async () => {
    const { application, start, untilLines } = setUp({ command: sh("echo run"), repeat: true });
    await start();
    await untilLines(2);
    application.stopRepeating();
    expect(await application.exited).toMatchObject({ status: "exited with code 0" });
  });

  test("has a reset whose failure shows its output", async () => {
    const { application } = setUp({ command: ["true"], reset: "echo no database; exit 2" });
    await expect(application.reset(NEVER)).rejects.toThrow("exited with code 2 (no database)");
  });
});

describe("a service", () => {
  test("that cannot start stops the other processes", async () => {
    const processes = { a: { command: sh(WAIT) }, b: { command: ["no-such-program"] } };
    const { application, start } = setUp({ processes });
    await start();
    const { status, hasStarted } = await application.exited;
    expect(status).toContain('of "b" could not start: no such program');
    expect(hasStarted).toBe(false);
  });

  test("is restarted, until it has kept exiting without faults", async () => {
    const { application, warnings, start } = setUp({ command: ["true"], service: true });
    await start(0);
    const { status, code } = await application.exited;
    expect([status.slice(0, 12), code]).toEqual(["kept exiting", 1]);
    expect(warnings).toEqual(
      Array(3).fill('The process "application" exited with code 0, and was restarted.'),
    );
  });

  test("starts again at resetBackoff, although no time has passed", async () => {
    const { application, lines, start } = setUp({ command: sh("echo run"), service: true });
    vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
    try {
      await start(0);
      while (lines.length < 2) {
        application.resetBackoff();
        await setImmediate();
      }
      expect(lines[1]).toBe("application: run");
    } finally {
      vi.useRealTimers();
    }
  });

  test("is ready before its driver starts, and outlives the driver", async () => {
    const { application, lines, start, untilLines } = setUp({
      processes: {
        load: { command: sh("ls $DIR"), driver: true },
        api: { command: sh(`touch $DIR/ready; ${WAIT}`), ready: "exec:test -e $DIR/ready" },
      },
    });
    expect(await start()).toBeNull();
    await untilLines(1);
    expect([lines, application.names]).toEqual([["load: ready"], ["api"]]);
    expect(await application.stop()).toMatchObject({ status: "was stopped with SIGTERM", code: 0 });
  });

  test("is found by the name of its program", async () => {
    const command = sh(WAIT);
    const { application, start } = setUp({
      processes: { api: { command }, worker: { command, instances: 2 } },
    });
    await start();
    expect(await application.control.instanceAt(null, "worker")).toMatchObject({
      name: "worker#1",
    });
    expect(await application.control.instanceAt(null, "absent")).toBeNull();
  });

  test("that is not ready in time is named with the reason", async () => {
    const { start } = setUp({ processes: { api: { command: sh(WAIT), ready: "stdout:^up" } } });
    expect(await start(0)).toContain(
      '"api" was not ready within 0 s: no line of its output matches',
    );
  });

  test("gets its stdin lines in rotation, except while it is frozen", async () => {
    const { application, lines, start, untilLines } = setUp({
      command: ["cat"],
      instances: 2,
      feed: "stdin",
    });
    await start();
    for (const line of ["a", "a"]) expect(await application.writeStdin(line)).toBe(true);
    await untilLines(2);
    await (await application.control.instanceAt(null))!.interrupt("SIGSTOP");
    for (const line of ["b", "b"]) await application.writeStdin(line);
    await untilLines(4);
    expect(lines.sort().join()).toBe(
      "application#1: a,application#2: a,application#2: b,application#2: b",
    );
    expect(await application.stop()).toMatchObject({ code: 0 });
  });

  test("that exits by itself has its clients expired", async () => {
    const server = createServer().listen(0, "127.0.0.1");
    onTestFinished(() => void server.close());
    await once(server, "listening");
    const { port } = server.address() as AddressInfo;
    const command = [process.execPath, "-e", `net.connect(${port}, "127.0.0.1").resume()`];
    const { application, expired, start } = setUp({ command, service: true });
    const connected = once(server, "connection");
    await start();
    const [socket] = (await connected) as [Socket];
    const { remotePort } = socket;
    await application.servers();
    socket.destroy();
    await until(() => expired.length > 0, "its clients have expired");
    expect(expired).toEqual([remotePort]);
  });

  test("has a fault hit only the instance whose child owns the connection", async () => {
    const ports = new Map<string, number>();
    const server = createServer((socket) => {
      socket.on("error", () => undefined);
      socket.once("data", (name) => ports.set(String(name), socket.remotePort!));
    }).listen(0, "127.0.0.1");
    onTestFinished(() => void server.close());
    await once(server, "listening");
    const { port } = server.address() as AddressInfo;
    const client = `net.connect(${port}, "127.0.0.1").write(process.argv[1])`;
    const connect = (name: string) =>
      sh(`printf 'up\\npart'; "${process.execPath}" -e '${client}' ${name} & wait`);
    const { application, lines, warnings, start, untilLines } = setUp({
      processes: {
        worker: { command: connect("$HOLDFAST_INSTANCE"), instances: 2, ready: "stdout:up" },
        load: { command: connect("load"), driver: true },
      },
    });
    await start();
    await until(() => ports.size === 3, "all have connected");
    const driver = await application.instanceAt(ports.get("load")!);
    expect(driver).toEqual({ name: "load", isDriver: true });
    expect(await application.control.instanceAt(ports.get("load")!)).toBeNull();
    const instance = (await application.control.instanceAt(ports.get("2")!))!;
    expect(await instance.clientPorts()).toEqual([ports.get("2")]);
    await instance.interrupt("SIGKILL");
    expect(await instance.resume()).toBeNull();
    await untilLines(4);
    // The line that the kill has cut short is not among them.
    expect([lines.slice(3), warnings]).toEqual([["worker#2: up"], []]);
  });

  test("is searched once for the closed connections that were seen together", async () => {
    const { application, start } = setUp({ command: sh(WAIT), instances: 2 });
    await start();
    const searches = vi.spyOn(Instance.prototype, "localPorts");
    onTestFinished(() => searches.mockRestore());
    const seenMs = performance.now();
    for (const port of [1, 1, 2]) expect(await application.instanceAt(port, { seenMs })).toBeNull();
    expect(searches).toHaveBeenCalledTimes(2);
    await application.instanceAt(3);
    expect(searches).toHaveBeenCalledTimes(4);
  });
});
