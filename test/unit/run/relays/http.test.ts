import { createHash, randomBytes } from "node:crypto";
import { once } from "node:events";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import { connect as connectHttp2, createServer as createHttp2Server } from "node:http2";
import type { Socket } from "node:net";
import { text } from "node:stream/consumers";
import { gzipSync } from "node:zlib";
import { expect, test } from "vitest";
import { FIRST_ID, listening, RawClient, startRelay } from "../../../support/dependency-relay.ts";
import { ManualClock } from "../../../support/manual-clock.ts";
import { spinUntil } from "../../../support/until.ts";

const ID = String(FIRST_ID + 3);
const post = (body: string, headers = "") =>
  `POST / HTTP/1.1\r\nHost: shop\r\n${headers}Content-Length: ${body.length}\r\n\r\n${body}`;

/** Starts a relay to a server that keeps each body, and responds with the status in the path and `done`. */
async function start() {
  const bodies: string[] = [];
  const sockets: Socket[] = [];
  const serve = async (request: IncomingMessage, response: ServerResponse) => {
    bodies.push(await text(request));
    response.statusCode = Number(/^\/(\d{3})$/.exec(request.url ?? "")?.[1] ?? 200);
    if (request.url === "/chunked") response.write("in chunks ");
    response.end("done");
  };
  const server = createServer(
    (request, response) => void serve(request, response).catch(() => null),
  );
  server.on("connection", (socket) => sockets.push(socket));
  const relay = await startRelay(await listening(server));
  const url = `http://127.0.0.1:${relay.port}`;
  return { server, bodies, sockets, url, ...relay };
}

test("finds the ids in the path, the headers and the body, also a compressed one", async () => {
  const { url, calls, relays, events } = await start();
  await fetch(`${url}/orders/${ID}?key=secret`);
  await fetch(url, { method: "DELETE", headers: { "idempotency-key": ID } });
  await fetch(`${url}/404`, { method: "POST", body: `{"id":${ID}}` });
  await fetch(`${url}/500`, {
    method: "PUT",
    headers: { "content-encoding": "gzip" },
    body: gzipSync(ID.padEnd(500)),
  });
  expect(calls()).toEqual([
    "GET [3] 200 applied",
    "DELETE [3] 200 applied",
    "POST [3] 404 none",
    "PUT [3] 500 unknown",
  ]);
  expect(relays.list()).toEqual([{ name: "store", protocol: "http" }]);
  expect(JSON.stringify(events)).not.toMatch(/secret|orders/);
});

test("keeps pipelined requests apart, with responses that are chunked or have no body", async () => {
  const { port, calls, sockets } = await start();
  const lines = ["HEAD /", "GET /204", "GET /304", "GET /chunked"];
  const requests = lines.map((line) => `${line} HTTP/1.1\r\nHost: shop\r\n\r\n`);
  await new RawClient(port).exchange(requests.join("") + post(ID), "\r\n\r\ndone");
  expect(calls()).toEqual([
    "HEAD [] 200 applied",
    "GET [] 204 applied",
    "GET [] 304 applied",
    "GET [] 200 applied",
    "POST [3] 200 applied",
  ]);
  expect(sockets).toHaveLength(1);
});

test("a chunked request begins with its first chunk, and collects the ids of the others", async () => {
  const { port, calls, server, bodies } = await start();
  const client = new RawClient(port);
  client.socket.write(
    "POST / HTTP/1.1\r\nHost: shop\r\nTransfer-Encoding: chunked\r\n\r\n1\r\n[\r\n",
  );
  await once(server, "request");
  await client.exchange(`a;name=value\r\n${ID}\r\n0\r\nTrailer: yes\r\n\r\n`, "done");
  expect([bodies, calls()]).toEqual([[`[${ID}`], ["POST [3] 200 applied"]]);
});

test("passes on the head of a request whose client waits for the response before it sends a body", async () => {
  const echo = createServer((request, response) => {
    response.write("ready");
    request.pipe(response);
  });
  const clock = new ManualClock();
  const { port, calls } = await startRelay(await listening(echo), { clock });
  const client = new RawClient(port);
  const head = "POST / HTTP/1.1\r\nHost: shop\r\nTransfer-Encoding: chunked\r\n\r\n";
  const ready = client.exchange(head, "ready\r\n");
  await spinUntil(() => clock.pendingCount > 0);
  await clock.advance(500);
  await ready;
  await client.exchange(`a\r\n${ID}\r\n0\r\n\r\n`, "\r\n0\r\n\r\n");
  expect([calls(), clock.pendingCount]).toEqual([["POST [3] 200 applied"], 0]);
});

test("asks for the body of a request that expects 100 Continue, and aims at its id", async () => {
  const { port, relays, bodies } = await start();
  relays.add({ input: 3, times: 1, fault: { action: "error", error: "503" } });
  for (const ending of ["close\r\n\r\n", "done"]) {
    const client = new RawClient(port);
    await client.exchange(
      post(ID, "Expect: 100-continue\r\n").slice(0, -ID.length),
      "Continue\r\n\r\n",
    );
    await client.exchange(ID, ending);
    expect(client.received.match(/Continue/g)).toHaveLength(1);
  }
  expect(bodies).toEqual([ID]);
});

test.each([
  ["error", "503", null, "none"],
  ["error", "429", "1", "none"],
  ["error-after-effect", "500", null, "applied"],
  ["error-after-effect", "504", null, "applied"],
] as const)("%s with %s", async (action, error, retryAfter, effect) => {
  const { url, relays, bodies, calls } = await start();
  relays.add({ operation: "POST", times: 1, fault: { action, error } });
  const response = await fetch(url, { method: "POST", body: ID });
  expect([response.status, response.headers.get("retry-after")]).toEqual([+error, retryAfter]);
  expect(bodies).toEqual(effect === "none" ? [] : [ID]);
  expect((await fetch(url, { method: "POST", body: ID })).status).toBe(200);
  expect(calls()).toEqual([`POST [3] ${error} ${action} ${effect}`, "POST [3] 200 applied"]);
});

test("an error follows the responses to earlier requests, and later ones have no effect", async () => {
  const { port, relays, bodies } = await start();
  relays.add({ input: 3, fault: { action: "error", error: "503" } });
  const client = new RawClient(port);
  client.socket.write(post("first") + post(ID) + post("last"));
  expect(await client.closed).toBe("end");
  expect(client.received.match(/HTTP\/1.1 \d+/g)).toEqual(["HTTP/1.1 200", "HTTP/1.1 503"]);
  expect(bodies).toEqual(["first"]);
});

test("closes the server's connection when a client leaves before its error is due", async () => {
  let isOpen = true;
  const silent = createServer((request) => request.socket.on("close", () => (isOpen = false)));
  const { port, relays } = await startRelay(await listening(silent));
  const rule = relays.add({ input: 3, fault: { action: "error", error: "503" } });
  const client = new RawClient(port);
  client.socket.write(post("first") + post(ID));
  await Promise.all([rule.waitForHit(60_000), once(silent, "request")]);
  client.socket.destroy();
  await spinUntil(() => !isOpen);
  expect(rule.hits).toHaveLength(1);
});

test("a request whose response is dropped has taken effect", async () => {
  const { url, relays, bodies, calls } = await start();
  relays.add({ fault: { action: "drop-response" } });
  await expect(fetch(url, { method: "POST", body: ID })).rejects.toThrow("fetch failed");
  expect([bodies, calls()]).toEqual([[ID], ["POST [3] drop-response applied"]]);
});

test("a stall outlasts the server's keep-alive timeout", async () => {
  const { port, relays, sockets, bodies } = await start();
  const client = new RawClient(port);
  await client.exchange(post("first"), "done");
  const rule = relays.add({ fault: { action: "stall" } });
  const response = client.exchange(post(ID), "done");
  await rule.waitForHit(60_000);
  await new Promise((resolve) => sockets[0]!.end().once("close", resolve));
  rule.end();
  await response;
  expect(bodies).toEqual(["first", ID]);
});

test("a stalled call whose client has timed out takes effect, but gets no response", async () => {
  const { port, relays, bodies, calls } = await start();
  const rule = relays.add({ times: 1, fault: { action: "stall" } });
  const client = new RawClient(port);
  client.socket.write(post(ID));
  await rule.waitForHit(60_000);
  await new Promise<void>((resolve) => client.socket.end(resolve));
  // The relay reads that FIN before it has served a later connection.
  await new RawClient(port).exchange(post(ID), "done");
  rule.end();
  await spinUntil(() => calls().length === 2);
  expect(bodies).toEqual([ID, ID]);
  expect(calls()).toEqual(["POST [3] 200 applied", "POST [3] stall applied"]);
});

test("streams a large body both ways, and aims at an id at its start", async () => {
  const echo = createServer((request, response) => request.pipe(response));
  const { port, relays, calls } = await startRelay(await listening(echo));
  const body = Buffer.concat([Buffer.from(`${ID} `), randomBytes(8 * 2 ** 20)]);
  const rule = relays.add({ input: 3, fault: { action: "stall" } });
  const response = fetch(`http://127.0.0.1:${port}`, { method: "POST", body });
  await rule.waitForHit(60_000);
  rule.end();
  const echoed = Buffer.from(await (await response).arrayBuffer());
  expect(digestOf(echoed)).toBe(digestOf(body));
  expect(calls()).toEqual(["POST [3] 200 stall applied"]);
});

test("relays a connection as TCP after its upgrade", async () => {
  const { port, server, calls } = await start();
  server.on("upgrade", (_request, socket) => {
    socket.write(
      "HTTP/1.1 101 Switching Protocols\r\nConnection: upgrade\r\nUpgrade: echo\r\n\r\nhello",
    );
    socket.pipe(socket);
  });
  const client = new RawClient(port);
  await client.exchange(
    "GET / HTTP/1.1\r\nHost: shop\r\nConnection: upgrade\r\nUpgrade: echo\r\n\r\n",
    "hello",
  );
  await client.exchange(ID, ID);
  expect(calls()).toEqual(["GET [] 101 applied", "call [3] applied"]);
});

test("relays HTTP/2 as TCP", async () => {
  const server = createHttp2Server((_request, response) => response.end("done"));
  const { port, events } = await startRelay(await listening(server), { protocol: "http" });
  const session = connectHttp2(`http://127.0.0.1:${port}`);
  expect(await text(session.request())).toBe("done");
  session.close();
  await spinUntil(() => events.length > 0);
  expect(events[0]?.protocol).toBe("tcp");
});

// The resolver reads 127.1 as an address, and the relay takes it for a name.
test.each([
  ["a name gets its own Host", "127.1", {}, "upstream"],
  [
    "a name gets the Host that is signed",
    "127.1",
    { authorization: "AWS4-HMAC-SHA256 x" },
    "relay",
  ],
  ["an address gets the relay's Host", "127.0.0.1", {}, "relay"],
])("a server with %s", async (_name, host, headers, expected) => {
  const server = createServer((request, response) => response.end(request.headers.host));
  const upstream = await listening(server);
  const { port } = await startRelay({ host, port: upstream.port });
  const response = await fetch(`http://127.0.0.1:${port}`, { headers });
  expect(await response.text()).toBe(
    expected === "relay" ? `127.0.0.1:${port}` : `127.1:${upstream.port}`,
  );
});

function digestOf(bytes: Buffer): string {
  return createHash("sha256").update(bytes).digest("hex");
}
