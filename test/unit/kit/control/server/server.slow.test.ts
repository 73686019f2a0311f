import { Validator } from "@seriousme/openapi-schema-validator";
import { once } from "node:events";
import { type IncomingMessage, type OutgoingHttpHeaders, request } from "node:http";
import { connect, type Socket } from "node:net";
import { json } from "node:stream/consumers";
import { describe, expect, onTestFinished, test } from "vitest";
import { ClusterError } from "../../../../../src/client/errors.ts";
import { pathOf } from "../../../../../src/kit/control/api/names.ts";
import {
  OPERATION_NAMES,
  type OperationName,
  type Operations,
  OPERATIONS,
  parseInput,
} from "../../../../../src/kit/control/api/operations.ts";
import type { ControlOptions } from "../../../../../src/kit/control/api/types.ts";
import { MAX_BODY_BYTES, MAX_CONNECTIONS } from "../../../../../src/kit/control/server/http.ts";
import { startControlServer } from "../../../../../src/kit/control/server/server.ts";
import { spinUntil } from "../../../../support/until.ts";

const JSON_TYPE = { "content-type": "application/json" };
const TOKEN = "s3cret";
const AUTHORIZED = { authorization: `Bearer ${TOKEN}` };
const OFF_LOOPBACK = { host: "0.0.0.0", token: TOKEN };

interface Request {
  readonly method?: string;
  readonly headers?: OutgoingHttpHeaders;
  readonly body?: string;
}

/** Starts a control API whose operations record their calls and return what `respond` returns. */
async function serve(
  options: ControlOptions = {},
  respond: (name: OperationName) => object | Promise<object> = () => ({}),
) {
  const calls: [OperationName, unknown][] = [];
  const entries = OPERATION_NAMES.map((name) => [
    name,
    async (input: unknown) => {
      calls.push([name, input]);
      return respond(name);
    },
  ]);
  const server = await startControlServer(Object.fromEntries(entries) as Operations, {
    ...options,
    token: options.token ?? TOKEN,
  });
  onTestFinished(() => server.close());
  const { origin, pathname } = new URL(server.url);
  // Unlike fetch, node:http lets the caller choose the Host header.
  const sendBare = async (path: string, { method = "POST", headers = {}, body }: Request = {}) => {
    const outgoing = request(origin, { path, method, headers }).end(body);
    const [response] = (await once(outgoing, "response")) as [IncomingMessage];
    return { status: response.statusCode, body: (await json(response)) as Record<string, unknown> };
  };
  const send = (path: string, sent?: Request) => sendBare(pathname + path, sent);
  return { server, origin, calls, send, sendBare, port: Number(new URL(server.url).port) };
}

function failure(status: number, code: string, text: string) {
  return { status, body: { code, message: expect.stringContaining(text) as string } };
}

async function openConnection(port: number): Promise<Socket> {
  const socket = connect(port, "127.0.0.1").on("error", () => undefined);
  await once(socket, "connect");
  return socket.resume();
}

/** A response that stays pending until the test releases it. */
function pendingResponse() {
  const { promise, resolve: release } = Promise.withResolvers<object>();
  return { promise, release };
}

describe("operations", () => {
  test("passes the JSON body to the operation and responds with its output", async () => {
    const { server, calls, send } = await serve({}, () => ({ nodes: [] }));
    const response = await send("/v1/power-off", { headers: JSON_TYPE, body: '{"nodes":["all"]}' });
    expect(server.url).toMatch(/^http:\/\/127\.0\.0\.1:\d+\/s3cret$/);
    expect(response).toEqual({ status: 200, body: { nodes: [] } });
    expect(calls).toEqual([["powerOff", { nodes: ["all"] }]]);
  });

  test.each([{}, JSON_TYPE, { "content-type": "application/x-www-form-urlencoded" }])(
    "treats an empty body with the headers %j as an empty object",
    async (headers) => {
      const { calls, send } = await serve();
      expect((await send("/v1/heal", { headers })).status).toBe(200);
      expect(calls).toEqual([["heal", {}]]);
    },
  );

  test("serves GET for info and status, and for no other operation", async () => {
    const { calls, send } = await serve();
    for (const name of OPERATION_NAMES) await send(pathOf(name), { method: "GET" });
    expect(calls.map(([name]) => name)).toEqual(["info", "status"]);
    expect(await send("/v1/heal", { method: "GET" })).toEqual(
      failure(404, "NOT_FOUND", "Use POST /v1/heal."),
    );
  });

  test("lists the operations for an unknown path", async () => {
    const { send } = await serve();
    expect(await send("/v1/poweroff")).toEqual(failure(404, "NOT_FOUND", "/v1/power-off,"));
  });

  test("rejects invalid input with the message of the TypeScript API", async () => {
    const { calls, send } = await serve();
    const input = { api: "Produse", action: "blackhole" };
    const response = await send("/v1/inject-request-fault", {
      headers: JSON_TYPE,
      body: JSON.stringify(input),
    });
    expect(response).toEqual(failure(400, "INVALID_ARGUMENT", "Produse"));
    expect(() => parseInput("injectRequestFault", input)).toThrow(String(response.body["message"]));
    expect(calls).toEqual([]);
  });

  test.each([
    ["malformed JSON", "/v1/heal", "{", 400, "not JSON"],
    ["null", "/v1/heal", "null", 400, "expected object"],
    ["a malformed path", "/v1/%zz", "{}", 400, "%zz"],
    ["an oversized body", "/v1/heal", "{}".padEnd(MAX_BODY_BYTES + 1), 413, "limit is 65536 bytes"],
    [
      "deep nesting",
      "/v1/kill",
      `{"nodes":${"[".repeat(30_000)}${"]".repeat(30_000)}}`,
      400,
      "1000 levels",
    ],
  ])("rejects %s", async (_case, path, body, status, text) => {
    const { calls, send } = await serve();
    expect(await send(path, { headers: JSON_TYPE, body })).toEqual(
      failure(status, "INVALID_ARGUMENT", text),
    );
    expect(calls).toEqual([]);
  });

  test("has a higher limit for the audit of a traffic", async () => {
    const { send } = await serve();
    const body = '{"topic":"orders","startMs":0}'.padEnd(MAX_BODY_BYTES + 1);
    expect((await send("/v1/audit-traffic", { headers: JSON_TYPE, body })).status).toBe(200);
    const headers = { ...JSON_TYPE, "content-length": 2 ** 25 + 1 };
    expect(await send("/v1/audit-traffic", { headers })).toEqual(
      failure(413, "INVALID_ARGUMENT", "limit is 33554432 bytes"),
    );
  });

  test.each([
    [new ClusterError("INVALID_STATE", "Node 2 is killed"), 409, "INVALID_STATE"],
    [new ClusterError("TIMEOUT", "Node 2 is killed"), 504, "TIMEOUT"],
    [new TypeError("Node 2 is killed"), 500, "INTERNAL"],
  ])("reports %s with status %i and code %s", async (error, status, code) => {
    const { send } = await serve({}, () => Promise.reject(error));
    expect(await send("/v1/heal")).toEqual(failure(status, code, "Node 2 is killed"));
  });

  test("is ready whatever the state of the nodes", async () => {
    const { send } = await serve({}, () => ({ problems: ["Node 1 is killed"] }));
    expect(await send("/readyz", { method: "GET" })).toEqual({
      status: 200,
      body: { ready: true },
    });
  });

  test("serves a valid OpenAPI document that describes every operation", async () => {
    const { sendBare } = await serve(OFF_LOOPBACK);
    const { body: document } = await sendBare("/openapi.json", { method: "GET" });
    expect(await new Validator().validate(structuredClone(document))).toEqual({ valid: true });
    expect(document["security"]).toEqual([{}, { token: [] }]);
    for (const name of OPERATION_NAMES) {
      expect(document).toHaveProperty(
        ["paths", pathOf(name), "post", "summary"],
        OPERATIONS[name].summary,
      );
    }
    expect(document).toHaveProperty(["paths", "/v1/kill", "post", "requestBody"], {
      required: true,
      content: {
        "application/json": { schema: expect.objectContaining({ required: ["nodes"] }) as object },
      },
    });
  });
});

describe("access", () => {
  test.each(["localhost", "LOCALHOST:1", "127.0.0.1:8080", "127.9.9.9", "[::1]:8080"])(
    "accepts the Host %s",
    async (host) => {
      const { send } = await serve();
      expect((await send("/v1/heal", { headers: { host } })).status).toBe(200);
    },
  );

  test.each([
    "evil.example",
    "localhost.evil.example",
    "127.0.0.1.evil.example:80",
    "evil.example@localhost",
    "0.0.0.0",
    "[::2]",
  ])("rejects the foreign Host %s on every route", async (host) => {
    const { calls, send } = await serve();
    // After DNS rebinding, the page's Origin matches its Host.
    const headers = { host, origin: `http://${host}` };
    const rejection = failure(403, "FORBIDDEN", `Host header "${host}"`);
    expect(await send("/v1/close", { headers })).toEqual(rejection);
    for (const path of ["/v1/status", "/readyz", "/openapi.json", "/unknown"]) {
      expect(await send(path, { method: "GET", headers })).toEqual(rejection);
    }
    expect(calls).toEqual([]);
  });

  test.each([{}, OFF_LOOPBACK])(
    "with the options %j, accepts only its own Origin",
    async (options) => {
      const { origin: own, calls, send } = await serve(options);
      const from = (origin: string) => send("/v1/close", { headers: { origin, ...AUTHORIZED } });
      for (const origin of [
        "https://evil.example",
        "null",
        "",
        "http://127.0.0.1:1",
        `${own}.evil.example`,
      ]) {
        expect(await from(origin)).toEqual(failure(403, "FORBIDDEN", `Origin header "${origin}"`));
      }
      expect(calls).toEqual([]);
      expect((await from(own)).status).toBe(200);
    },
  );

  test.each([
    "text/plain",
    "text/plain; x=application/json",
    "application/x-www-form-urlencoded",
    "multipart/form-data",
  ])(
    "rejects a body of type %s, which a web page can send without a CORS preflight",
    async (type) => {
      const { calls, send } = await serve();
      const response = await send("/v1/kill", {
        headers: { "content-type": type },
        body: '{"nodes":[1]}',
      });
      expect(response).toEqual(failure(400, "INVALID_ARGUMENT", "application/json"));
      expect(calls).toEqual([]);
    },
  );

  test.each([TOKEN, "a/b c?é%"])(
    "takes the token %s as the first segment of a path",
    async (token) => {
      const { server, calls, sendBare } = await serve({ token });
      const segment = encodeURIComponent(token);
      for (const prefix of [`/${segment}x`, `/${segment.slice(1)}`, "/", `/x/${segment}`]) {
        expect((await sendBare(`${prefix}/v1/heal`)).status).toBe(403);
      }
      expect((await sendBare(`/v1/heal?/${segment}/`)).status).toBe(403);
      expect(calls).toEqual([]);
      expect((await fetch(`${server.url}/v1/status?query`)).status).toBe(200);
    },
  );

  test("tells a program to send the token in a header, and a person in a browser to enter it", async () => {
    const { origin, sendBare: send } = await serve();
    expect(await send("/v1/close")).toEqual(failure(403, "FORBIDDEN", "Authorization: Bearer"));
    const { body } = await send("/v1/close", { headers: { origin } });
    expect(body["message"]).toBe(
      "The control API requires a token. Open the whole address that it has printed, or enter its token (HOLDFAST_CONTROL_TOKEN).",
    );
  });

  test.each([OFF_LOOPBACK, { token: TOKEN }])(
    "with the options %j, every operation needs the token",
    async (options) => {
      const { calls, sendBare: send } = await serve(options);
      for (const name of OPERATION_NAMES) {
        expect(await send(pathOf(name))).toEqual(failure(403, "FORBIDDEN", "requires a token"));
      }
      for (const authorization of [
        TOKEN,
        `Basic ${TOKEN}`,
        "Bearer ",
        "Bearer s3cre",
        `Bearer ${TOKEN}x`,
      ]) {
        expect((await send("/v1/close", { headers: { authorization } })).status).toBe(403);
      }
      for (const path of [
        "/v1/status",
        "/v1/%73tatus",
        "/v1/status?/readyz",
        "/readyz/../v1/status",
      ]) {
        expect((await send(path, { method: "GET" })).status).toBe(403);
      }
      expect(calls).toEqual([]);
      expect((await send("/v1/close", { headers: AUTHORIZED })).status).toBe(200);
    },
  );

  test("off loopback, accepts any Host with the token, and readiness probes without it", async () => {
    const { sendBare: send } = await serve(OFF_LOOPBACK);
    expect(
      (await send("/v1/heal", { headers: { host: "kafka:9090", ...AUTHORIZED } })).status,
    ).toBe(200);
    expect((await send("/readyz", { method: "GET" })).status).toBe(200);
  });
});

describe("connections", () => {
  test("names the address if the port is in use", async () => {
    const { port } = await serve();
    await expect(serve({ port })).rejects.toMatchObject(
      failure(500, "START_FAILED", `127.0.0.1:${port}`).body,
    );
  });

  test("closes connections over the limit, and not the one that carries a wait", async () => {
    const wait = pendingResponse();
    const { calls, send, port } = await serve({}, () => wait.promise);
    const response = send("/v1/wait-until-healthy");
    await spinUntil(() => calls.length === 1);
    for (let count = 1; count < MAX_CONNECTIONS; count += 1) await openConnection(port);
    const excess = await openConnection(port);
    excess.write("GET /v1/info HTTP/1.1\r\nHost: localhost\r\n\r\n");
    await spinUntil(() => excess.closed || calls.length > 1);
    expect(calls).toHaveLength(1);
    wait.release({ problems: [] });
    expect(await response).toEqual({ status: 200, body: { problems: [] } });
  });

  test("delivers the response to a close request that is in flight while it shuts down", async () => {
    const closed = pendingResponse();
    const { server, calls, send, port } = await serve({}, () => closed.promise);
    const response = send("/v1/close");
    await spinUntil(() => calls.length === 1);
    const closing = server.close();
    closed.release({});
    await closing;
    expect(await response).toEqual({ status: 200, body: {} });
    await expect(openConnection(port)).rejects.toThrow("ECONNREFUSED");
  });

  test("shuts down despite a silent connection and a request that never finishes", async () => {
    const { server, calls, send, port } = await serve({}, () => pendingResponse().promise);
    await openConnection(port);
    const outcome = expect(send("/v1/wait-until-healthy")).rejects.toThrow("socket hang up");
    await spinUntil(() => calls.length === 1);
    await server.close();
    await outcome;
  });
});
