import { once } from "node:events";
import { readFileSync } from "node:fs";
import { type AddressInfo, connect, createServer, type Server, type Socket } from "node:net";
import { createServer as createTlsServer } from "node:tls";
import { describe, expect, onTestFinished, test } from "vitest";
import { checkAdvertised, checkBootstrap } from "../../../src/cli/doctor/diagnosis.ts";
import type { Address } from "../../../src/base/address.ts";
import { probe, type ProbeResult } from "../../../src/cli/doctor/probe.ts";
import {
  checkUnprotectedPort,
  unprotectedPortsOf,
} from "../../../src/cli/doctor/unprotected-ports.ts";

const PLAINTEXT = { security: {}, timeoutMs: 60_000 };

async function addressOf(server: Server): Promise<Address> {
  const sockets: Socket[] = [];
  server.on("connection", (socket: Socket) => sockets.push(socket.on("error", () => undefined)));
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => {
    server.close();
    for (const socket of sockets) socket.destroy();
  });
  return { host: "127.0.0.1", port: (server.address() as AddressInfo).port };
}

function tlsServer(): Server {
  const path = "test/support/certificates/cluster-node";
  return createTlsServer({ key: readFileSync(`${path}.key`), cert: readFileSync(`${path}.pem`) });
}

describe("probe", () => {
  test.each<[ProbeResult["kind"], string, () => Server]>([
    ["tls", "a TLS server", tlsServer],
    ["closed", "a proxy without a backend", () => createServer((socket) => socket.resume().end())],
    ["unknown-protocol", "SSH", () => createServer((socket) => socket.end("SSH-2.0-OpenSSH\r\n"))],
    ["unknown-protocol", "an echo server", () => createServer((socket) => socket.pipe(socket))],
    [
      "http",
      "an HTTP server that hangs up on other protocols",
      () =>
        createServer((socket) =>
          socket.once("data", (bytes) =>
            socket.end(String(bytes).startsWith("HEAD") ? "HTTP/1.0 200 OK\r\n\r\n" : ""),
          ),
        ),
    ],
  ])("finds %s for %s", async (kind, _what, create) => {
    expect(await probe(await addressOf(create()), PLAINTEXT)).toEqual({ kind });
  });

  test("gives up on a server that never responds", async () => {
    const address = await addressOf(createServer((socket) => socket.resume()));
    expect(await probe(address, { security: {}, timeoutMs: 500 })).toEqual({ kind: "silent" });
  });

  test("reports a refused connection", async () => {
    // The local port of an open connection is taken, and nothing listens on it.
    const socket = connect(await addressOf(createServer()));
    await once(socket, "connect");
    const result = await probe({ host: "127.0.0.1", port: socket.localPort! }, PLAINTEXT);
    socket.destroy();
    expect(result).toEqual({ kind: "unreachable", cause: "ECONNREFUSED" });
  });

  test("verifies the certificate with --tls", async () => {
    const result = await probe(await addressOf(tlsServer()), {
      ...PLAINTEXT,
      security: { tls: {} },
    });
    expect(result).toEqual({ kind: "tls-failed", cause: "UNABLE_TO_VERIFY_LEAF_SIGNATURE" });
  });
});

describe("diagnosis", () => {
  const bootstrap = { host: "kafka.example", port: 9092, clusterId: "A" };
  const reached = (nodeId: number | null, clusterId = "A"): ProbeResult => ({
    kind: "broker",
    nodeId,
    clusterId,
    brokers: [{ nodeId: 1, host: "one", port: 9092 }],
    configs: new Map(),
  });
  const refused: ProbeResult = { kind: "unreachable", cause: "ECONNREFUSED" };

  test.each<[string, ProbeResult, string, RegExp]>([
    ["one", reached(1), "ok", /^Reaches broker 1 $/],
    ["one", reached(null), "ok", /does not reveal its id/],
    ["one", reached(2), "failed", /broker 2 instead of broker 1.*advertised.listeners on broker 1/],
    ["one", reached(1, "B"), "failed", /another cluster/],
    ["one", { kind: "unresolved", cause: "ENOTFOUND" }, "failed", /a host name that resolves/],
    ["one", refused, "failed", /the published port/],
    ["one", { kind: "tls" }, "failed", /security.protocol/],
    ["0.0.0.0", reached(1), "failed", /wildcard.*such as kafka.example/],
    ["localhost", refused, "failed", /such as kafka.example.*client's own machine/],
    ["localhost", reached(1), "warning", /only for clients on this machine/],
  ])("broker 1 advertises %s, where the probe finds %j", (host, result, status, text) => {
    const check = checkAdvertised({ nodeId: 1, host, port: 9092 }, result, bootstrap);
    expect(check.status).toBe(status);
    expect(`${check.message} ${check.remedy ?? ""}`).toMatch(text);
  });

  test("rejects bootstrap servers of two clusters", () => {
    expect(checkBootstrap({ host: "::1", port: 1 }, reached(1, "B"), bootstrap)).toMatchObject({
      address: "[::1]:1",
      status: "failed",
      message: "Belongs to another cluster than kafka.example:9092",
    });
  });
});

describe("unprotected ports", () => {
  const BROKER_ONLY = {
    listeners: "SECURE://:9092",
    "listener.security.protocol.map": "SECURE:SASL_SSL,OLD:PLAINTEXT,CONTROLLER:PLAINTEXT",
    "controller.listener.names": "CONTROLLER",
    "controller.quorum.voters": "1@one:9093",
    "holdfast.peer.listener": ":10092",
    "holdfast.admin.address": "127.0.0.1:9644",
  };
  const MUTUAL_TLS = {
    "listener.security.protocol.map": "SECURE:SSL,OLD:PLAINTEXT,CONTROLLER:SSL",
  };
  const MORE_PORTS = {
    ...MUTUAL_TLS,
    listeners: "SECURE://:9092,OLD://0.0.0.0:9094",
    "holdfast.admin.address": "[fd00::4]:9644",
  };

  test.each<[string, object, boolean, string[]]>([
    ["plaintext peer ports", {}, true, ["peer 4 four 10092", "peer 1 one 9093"]],
    [
      "the controllers of a dynamic quorum",
      { "controller.quorum.voters": "", "controller.quorum.bootstrap.servers": "one:9093" },
      false,
      ["peer 4 four 10092", "peer null one 9093"],
    ],
    ["nothing with mutual TLS", MUTUAL_TLS, true, []],
    [
      "no port on another machine's loopback",
      { "holdfast.peer.listener": "localhost:1" },
      true,
      ["peer 1 one 9093"],
    ],
    [
      "the other ports of a secured broker",
      MORE_PORTS,
      true,
      ["client 4 four 9094", "admin 4 fd00::4 9644"],
    ],
    ["only peer ports to a client without credentials", MORE_PORTS, false, []],
  ])("lists %s", (_what, overrides, isSecured, expected) => {
    const configs = new Map(Object.entries({ ...BROKER_ONLY, ...overrides }));
    const ports = unprotectedPortsOf({ nodeId: 4, host: "four", port: 9092 }, configs, isSecured);
    expect(
      ports.map(({ kind, nodeId, host, port }) => `${kind} ${nodeId} ${host} ${port}`),
    ).toEqual(expected);
  });

  test.each([
    { kind: "controller", isLocal: false, isSecured: false, status: "warning" },
    { kind: "controller", isLocal: true, isSecured: true, status: "warning" },
    { kind: "controller", isLocal: true, isSecured: false, status: "ok" },
    { kind: "silent", isLocal: false, isSecured: true, status: undefined },
  ] as const)("rates a peer port: %j", ({ kind, isLocal, isSecured, status }) => {
    const port = {
      kind: "peer",
      nodeId: 4,
      host: "four",
      port: 10092,
      isLocal,
      isBound: true,
    } as const;
    expect(checkUnprotectedPort(port, { kind }, isSecured)?.status).toBe(status);
  });
});
