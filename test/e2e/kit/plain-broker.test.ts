import { spawn } from "node:child_process";
import { readdir, readFile, readlink } from "node:fs/promises";
import kafkajs from "kafkajs";
import { expect, test } from "vitest";
import { pathOf } from "../../../src/kit/control/api/names.ts";
import { OPERATION_NAMES } from "../../../src/kit/control/api/operations.ts";
import { HOLDFAST_KEYS } from "../../../src/server/config/keys-node.ts";
import { withTemporaryFolder } from "../../support/broker-process.ts";
import { registerProcess } from "../../support/child-processes.ts";
import { kafkaClient } from "../../support/kafkajs-log.ts";
import { until } from "../../support/until.ts";

/** The state of a listening socket in /proc/net/tcp. */
const LISTEN = "0A";

test("a plain bin/broker exposes no way to inject faults over the network", async () => {
  await withTemporaryFolder(async (folder) => {
    const config = [
      `log.dirs=${folder}`,
      "listeners=PLAINTEXT://127.0.0.1:0",
      "holdfast.admin.address=127.0.0.1:0",
    ];
    // The variables that configure a cluster's control API must mean nothing to a broker.
    const env = {
      ...process.env,
      HOLDFAST_CONTROL_URL: "http://127.0.0.1:0",
      HOLDFAST_CONTROL_TOKEN: "t",
    };
    const broker = spawn(
      "bin/broker",
      config.flatMap((pair) => ["--override", pair]),
      { env },
    );
    registerProcess(broker, folder);
    let output = "";
    broker.stdout.setEncoding("utf8").on("data", (text: string) => (output += text));
    const findAdminPort = () =>
      /Admin server listening on http:\/\/127\.0\.0\.1:(\d+)/.exec(output)?.[1];
    await until(
      () => findAdminPort() !== undefined,
      "the broker has started",
      () => Promise.resolve(output),
    );

    // It has two ports: the admin server's and the one for Kafka clients.
    const adminPort = Number(findAdminPort());
    const otherPorts = (await listeningPortsOf(broker.pid!)).filter((port) => port !== adminPort);
    expect(otherPorts).toHaveLength(1);

    const adminUrl = `http://127.0.0.1:${adminPort}`;
    expect((await fetch(`${adminUrl}/livez`)).status).toBe(200);
    for (const path of [...OPERATION_NAMES.map(pathOf), "/openapi.json"]) {
      for (const method of ["GET", "POST"]) {
        expect((await fetch(adminUrl + path, { method })).status, `${method} ${path}`).toBe(404);
      }
    }

    const admin = kafkaClient(`127.0.0.1:${otherPorts[0]!}`).admin();
    await admin.connect();
    const alter = (name: string, value: string) =>
      admin.alterConfigs({
        validateOnly: false,
        resources: [
          { type: kafkajs.ConfigResourceTypes.BROKER, name: "1", configEntries: [{ name, value }] },
        ],
      });
    await alter("log.flush.interval.messages", "1");
    const faultKeys = Object.keys(HOLDFAST_KEYS).filter((key) => /fault|page\.cache$/.test(key));
    expect(faultKeys).toEqual(
      expect.arrayContaining(["holdfast.disk.faults", "holdfast.disk.page.cache"]),
    );
    for (const key of faultKeys) {
      await expect(alter(key, "process"), key).rejects.toMatchObject({ type: "INVALID_REQUEST" });
    }
    await admin.disconnect();
  });
});

/** The TCP ports on which a process listens. */
async function listeningPortsOf(pid: number): Promise<number[]> {
  const descriptors = await readdir(`/proc/${pid}/fd`);
  // A descriptor may close in the meantime, and a machine without IPv6 has no tcp6 table.
  const targets = await Promise.all(
    descriptors.map((fd) => readlink(`/proc/${pid}/fd/${fd}`).catch(() => "")),
  );
  const tables = await Promise.all(
    ["tcp", "tcp6"].map((name) => readFile(`/proc/net/${name}`, "utf8").catch(() => "")),
  );
  return tables
    .flatMap((table) => table.split("\n"))
    .map((line) => line.trim().split(/\s+/))
    .filter((columns) => columns[3] === LISTEN && targets.includes(`socket:[${columns[9]!}]`))
    .map((columns) => Number.parseInt(columns[1]!.split(":")[1]!, 16));
}
