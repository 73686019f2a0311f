import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { join, resolve } from "node:path";
import { describe, expect, onTestFinished, test } from "vitest";
import { SHOWS_STORAGE } from "../../../../../src/run/application/execution/process-storage.ts";
import { PlaceWatcher } from "../../../../../src/run/engine/phases/place-watcher.ts";
import type { PlacesEvent } from "../../../../../src/timeline/run-events.ts";
import { until } from "../../../../support/until.ts";
import { requestFacts } from "../../../audit/checks/support/scripted-run.ts";

/** Evaluates each line of its input, and responds with a line. */
const INTERPRETER = `
  const [fs, net, { execSync }] = [require("fs"), require("net"), require("child_process")];
  const connect = (...address) => new Promise((done) => net.connect(...address, done));
  require("readline").createInterface(process.stdin).on("line", async (line) => console.log(typeof (await eval(line))));`;

function folderIn(parent: string): string {
  mkdirSync(parent, { recursive: true });
  const folder = mkdtempSync(join(resolve(parent), "holdfast-places-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  return folder;
}

async function serve(address: string | 0): Promise<number> {
  const server = createServer((socket) => socket.on("error", () => undefined).unref());
  await once(address === 0 ? server.listen(0, "127.0.0.1") : server.listen(address), "listening");
  onTestFinished(() => void server.close());
  return (server.address() as AddressInfo).port;
}

/** Starts a process, lets it run `atStart`, and resolves when the watch has begun. */
async function watch(atStart = "0") {
  // The temporary directory may be in tmpfs.
  const cwd = folderIn("test-results");
  writeFileSync(join(cwd, "spool"), "id\n");
  const child = spawn(process.execPath, ["-e", INTERPRETER], { cwd });
  const evaluate = (line: string) => (child.stdin.write(`${line}\n`), once(child.stdout, "data"));
  const brokerPort = await serve(0);
  const seen: PlacesEvent["hidden"][] = [];
  const liveness = {
    wait: null as object | null,
    deliveries: { isInBaseline: false },
    places: { isHopeless: false },
  };
  let sampleCount = 0;
  const watcher = new PlaceWatcher({
    timeline: { append: (fact) => void seen.push((fact as PlacesEvent).hidden) },
    application: {
      get pids() {
        sampleCount += 1;
        return new Map([["application", [child.pid!]]]);
      },
    },
    liveness: liveness as never,
    ownPorts: () => [brokerPort],
    ownPaths: [],
  });
  const sampled = (count = sampleCount + 2) =>
    until(() => sampleCount >= count || seen.length > 1, "it is sampled");
  onTestFinished(() => {
    watcher.read({ kind: "phase", phase: "stopping", timeMs: 0 });
    child.kill();
  });
  watcher.read({ kind: "phase", phase: "baseline", timeMs: 0 });
  watcher.read({ kind: "process-start", process: "application", timeMs: 0 });
  await evaluate(atStart);
  await sampled();
  watcher.read({ ...requestFacts("Fetch", 1, {})[0]!, timeMs: 1 });
  await until(() => seen.length > 0, "the watch begins");
  /** Runs a line in the process, and resolves with what the watcher has recorded. */
  const after = async (line: string) => {
    await evaluate(line);
    await sampled();
    return seen;
  };
  return { after, brokerPort, liveness, seen };
}

describe.runIf(SHOWS_STORAGE)("a process has a hidden place", { timeout: 120_000 }, () => {
  test("not for its start, its brokers, its own clients or its output", async () => {
    const { after, brokerPort } = await watch('fs.writeFileSync("cache", "x"); execSync("true")');
    const line = `connect(${brokerPort}, "127.0.0.1").then(() => net.createServer().listen(0, "127.0.0.1"))`;
    expect(await after(line)).toEqual([null]);
  });

  test.for([
    ["file", "it has written and closed one", 'fs.writeFileSync("new", "17")'],
    ["file", "it has appended to a page that was dirty", 'fs.appendFileSync("spool", "17")'],
    ["file", "it has one open for writing", 'fs.openSync("spool", "r+")'],
    ["program", "it has run one", 'execSync("true", { stdio: "ignore" })'],
  ])("in a %s if %s", async ([place, , line]) => {
    const { after } = await watch('execSync("true")');
    expect(await after(line!)).toEqual([null, place]);
  });

  test("in a server that is no broker", async () => {
    const { after } = await watch();
    expect(await after(`connect(${await serve(0)}, "127.0.0.1")`)).toEqual([null, "server"]);
  });

  test("in a server whose socket never shows in a table", async () => {
    const { after, seen } = await watch();
    await after('require("dgram").createSocket("udp4").bind(0, "127.0.0.1")');
    await until(() => seen.length > 1, "the watcher gives up");
    expect(seen).toEqual([null, "server"]);
  });

  test("in a server on a Unix socket", async () => {
    const { after } = await watch();
    const path = join(folderIn("/tmp"), "socket");
    await serve(path);
    expect(await after(`connect("${path}")`)).toEqual([null, "server"]);
  });

  test("in tmpfs, which is searched before a wait ends early", async () => {
    const { after, liveness } = await watch();
    await after(`fs.writeFileSync("${folderIn("/dev/shm")}/spool", "17")`);
    liveness.wait = { provenAtMs: 1 };
    expect(await after("0")).toEqual([null, "file"]);
  });

  test("in a file only until the watch begins again, during the baseline", async () => {
    const { after, liveness, seen } = await watch();
    liveness.deliveries.isInBaseline = true;
    await after('fs.writeFileSync("cache", "x")');
    await until(() => seen.length > 2, "the watch begins again");
    liveness.deliveries.isInBaseline = false;
    await after('fs.appendFileSync("cache", "17")');
    await until(() => seen.length > 3, "the write is noticed");
    expect(seen).toEqual([null, "file", null, "file"]);
  });
});
