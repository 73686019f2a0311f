import { once } from "node:events";
import { mkdir, mkdtemp, rm, writeFile } from "node:fs/promises";
import { type IncomingMessage, type OutgoingHttpHeaders, request } from "node:http";
import { type AddressInfo, createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { afterAll, beforeAll, expect, test } from "vitest";
import { ignore } from "../../../../src/base/ignore.ts";
import type { HttpServer } from "../../../../src/kit/control/server/http.ts";
import {
  type ConsoleOperationName,
  consolePathOf,
  MAX_CONSOLE_BODY_BYTES,
} from "../../../../src/console/api/operations.ts";
import { INPUTS } from "../../../../src/console/server/schemas.ts";
import { startConsoleServer } from "../../../../src/console/server/server.ts";
import { ConsoleClient } from "../../../support/console-client.ts";

const TOKEN = "s3cret";
const AUTHORIZED = { authorization: `Bearer ${TOKEN}`, "content-type": "application/json" };

/** The console's only bootstrap server, which is not a broker. */
const webServer = createServer((socket) => {
  socket.on("error", ignore).resume().end("HTTP/1.1 400 Bad Request\r\n\r\n");
});
let folder: string;
let server: HttpServer;

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), "holdfast-pages-"));
  await mkdir(join(folder, "assets"));
  await writeFile(join(folder, "index.html"), "page");
  await writeFile(join(folder, "assets", "app-1.js"), "script");
  await writeFile(join(folder, "secret"), "secret");
  await once(webServer.listen(0, "127.0.0.1"), "listening");
  const { port } = webServer.address() as AddressInfo;
  const target = { bootstrapServers: [{ host: "127.0.0.1", port }], security: {} };
  server = await startConsoleServer(target, { token: TOKEN }, folder);
});

afterAll(async () => {
  await server.close();
  webServer.close();
  await rm(folder, { recursive: true });
});

/** Sends a GET request, or with a body a POST request. Unlike `fetch`, it sends any path and Host. */
async function send(path: string, headers: OutgoingHttpHeaders = {}, body?: string) {
  const method = body === undefined ? "GET" : "POST";
  const sent = request(server.url, { path, method, headers, agent: false }).on("error", ignore);
  const [response] = (await once(sent.end(body), "response")) as [IncomingMessage];
  return { status: response.statusCode, headers: response.headers, body: await text(response) };
}

test("serves the pages without a token, under a policy that allows only its own files", async () => {
  expect(await send("/assets/app-1.js")).toMatchObject({
    body: "script",
    headers: { "content-type": "text/javascript; charset=utf-8" },
  });
  const { body, headers } = await send("/");
  expect(body).toBe("page");
  expect(headers["x-content-type-options"]).toBe("nosniff");
  const policy = String(headers["content-security-policy"]).split("; ");
  expect(policy).toEqual(expect.arrayContaining(["default-src 'none'", "frame-ancestors 'none'"]));
  expect(policy.filter((rule) => !/^[a-z-]+ '(self|none)'$/.test(rule))).toEqual([]);
});

test.each(["", "/", "/?query"])("serves the page at the URL with the token and %j", async (end) => {
  expect(await (await fetch(server.url + end)).text()).toBe("page");
});

test.each(["../secret", "..%2fsecret", "%2e%2e%2fsecret", "..%5csecret", "..", "a%00", "%", ""])(
  "serves no file for /assets/%s",
  async (name) => {
    expect([400, 404]).toContain((await send(`/assets/${name}`, AUTHORIZED)).status);
  },
);

test("every operation rejects a missing token, another origin and another host", async () => {
  for (const name of Object.keys(INPUTS) as ConsoleOperationName[]) {
    for (const headers of [
      { ...AUTHORIZED, authorization: "" },
      { ...AUTHORIZED, origin: "https://evil.example" },
      { ...AUTHORIZED, host: "evil.example" },
    ]) {
      expect((await send(consolePathOf(name), headers, "{}")).status, name).toBe(403);
    }
  }
});

test.each([
  ["topics", "{"],
  ["topics", "null"],
  ["topics", '{"limit": 1001}'],
  ["topics", '{"skip": -1}'],
  ["topics", '{"serach": "x"}'],
  ["partition", '{"topic": "t", "partition": 2147483648}'],
  ["records", '{"topic": "t", "from": {"offset": 1e300}}'],
  ["records", '{"topic": "t", "from": "newest", "limit": 0}'],
  ["createTopic", '{"topic": "t", "replicationFactor": 65537}'],
  ["produce", '{"topic": "t"}'],
] as const)("%s rejects %s", async (name, body) => {
  expect((await send(consolePathOf(name), AUTHORIZED, body)).status).toBe(400);
});

test("rejects a form, and a body over the limit", async () => {
  const path = consolePathOf("deleteTopic");
  const form = { ...AUTHORIZED, "content-type": "text/plain" };
  expect((await send(path, form, '{"topic": "t"}')).status).toBe(400);
  const oversized = { ...AUTHORIZED, "content-length": MAX_CONSOLE_BODY_BYTES + 1 };
  expect((await send(path, oversized, "{")).status).toBe(413);
});

test("reports a bootstrap server that is not a broker", async () => {
  const api = new ConsoleClient(server.url);
  await api.until("overview", {}, (overview) => {
    expect(overview).toMatchObject({ nodes: [], connection: { sampledAtMs: null } });
    expect(overview.connection.problem).toContain("the response is not in the Kafka protocol");
  });
  await expect(api.call("topic", { topic: "t" })).rejects.toMatchObject({ code: "CLOSED" });
});
