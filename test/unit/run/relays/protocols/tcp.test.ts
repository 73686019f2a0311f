import { createServer } from "node:net";
import { expect, test } from "vitest";
import { Calls, hasFailed } from "../../../../../src/audit/checks/processes/calls.ts";
import { WorkClock } from "../../../../../src/audit/checks/common/work-clock.ts";
import {
  FIRST_ID,
  listening,
  RawClient,
  startRelay,
} from "../../../../support/dependency-relay.ts";
import { ManualClock } from "../../../../support/manual-clock.ts";
import { spinUntil } from "../../../../support/until.ts";

const ORDER = `put ${FIRST_ID + 3}`;

/** Starts a relay to a server that greets, and responds with `ok` to all but `quiet`. */
async function start(host?: string) {
  const server = { received: "", openCount: 0 };
  const upstream = await listening(
    createServer((socket) => {
      server.openCount += 1;
      socket.on("close", () => (server.openCount -= 1)).write("hello");
      socket.on("data", (chunk) => {
        server.received += chunk.toString();
        if (chunk.toString() !== "quiet") socket.write("ok");
      });
    }),
    host,
  );
  const clock = new ManualClock();
  const relay = await startRelay(upstream, { clock });
  const open = async () => {
    const client = new RawClient(relay.port);
    await spinUntil(() => client.received === "hello");
    return client;
  };
  return { server, clock, open, client: await open(), ...relay };
}

test.each(["127.0.0.1", "localhost"])("relays a server on %s that speaks first", async (host) => {
  const { client, calls, relays } = await start(host);
  await client.exchange(ORDER, "ok");
  expect(calls()).toEqual(["call [3] applied"]);
  expect(relays.list()).toEqual([{ name: "store", protocol: "tcp" }]);
});

test.each([
  ["drop-request", "", "none"],
  ["drop-response", ORDER, "applied"],
] as const)("%s resets the connection of the call that matches", async (action, sent, effect) => {
  const { client, server, calls, relays } = await start();
  const rule = relays.add({ input: 3, times: 1, fault: { action } });
  await client.exchange("ping", "ok");
  client.socket.write(ORDER);
  expect(await client.closed).toBe("reset");
  await spinUntil(() => server.openCount === 0);
  expect([server.received, client.received]).toEqual([`ping${sent}`, "hellook"]);
  expect(calls()).toEqual(["call [] applied", `call [3] ${action} ${effect}`]);
  expect(rule.hits).toMatchObject([{ endpoint: "store", operation: "call", inputs: [3] }]);
});

test("a stalled call takes effect when it is released, even if its client has left", async () => {
  const { client, server, relays } = await start();
  const rule = relays.add({ fault: { action: "stall" } });
  client.socket.end(ORDER);
  expect(await rule.waitForHit(1000)).toMatchObject({ clientPort: client.socket.localPort });
  expect(server.received).toBe("");
  rule.end();
  await spinUntil(() => server.openCount === 0);
  expect(server.received).toBe(ORDER);
});

test("a stalled call that is discarded never takes effect", async () => {
  const { client, server, calls, relays } = await start();
  const rule = relays.add({ fault: { action: "stall" } });
  client.socket.write(ORDER);
  await rule.waitForHit(1000);
  rule.end("discard");
  expect(await client.closed).toBe("reset");
  await spinUntil(() => server.openCount === 0);
  expect([server.received, calls()]).toEqual(["", ["call [3] stall none"]]);
});

test("a fault reaches a client that streams to a silent server", async () => {
  const { client, server, relays } = await start();
  client.socket.write("quiet");
  await spinUntil(() => server.received === "quiet");
  relays.add({ fault: { action: "drop-request" } });
  client.socket.write("quiet");
  expect(await client.closed).toBe("reset");
});

test("the calls to a silent server recur without failing, so its outage is planned and hits", async () => {
  const { client, server, clock, events, relays } = await start();
  for (let count = 1; count <= 3; count += 1) {
    client.socket.write("quiet");
    await spinUntil(() => server.received === "quiet".repeat(count));
    await clock.advance(100);
  }
  const recorded = events.map((event) => ({ ...event, timeMs: 1 }));
  const calls = new Calls(new WorkClock());
  calls.read({ kind: "phase", phase: "faults", timeMs: 0 });
  for (const event of recorded) calls.read(event);
  expect(recorded.map(hasFailed)).toEqual([false, false]);
  expect(calls.byEndpoint.get("store")).toMatchObject({
    isSilent: true,
    interval: { isSteady: true },
  });
  const rule = relays.add({ operation: "call", fault: { action: "down" } });
  client.socket.write("quiet");
  expect([await client.closed, rule.hits.length]).toEqual(["reset", 1]);
});

test("a second fault reaches it too, although the call of the first has no response", async () => {
  const { client, server, relays } = await start();
  const first = relays.add({ times: 1, fault: { action: "drop-response" } });
  client.socket.write("quiet");
  await spinUntil(() => server.received === "quiet");
  first.end();
  const second = relays.add({ fault: { action: "drop-request" } });
  client.socket.write(ORDER);
  await client.closed;
  expect([first.hits.length, second.hits.length, server.received]).toEqual([1, 1, "quiet"]);
});

test("a slow response is lost although the client has sent more meanwhile", async () => {
  const { client, server, clock, calls, relays } = await start();
  const rule = relays.add({ times: 1, fault: { action: "drop-response" } });
  client.socket.write("quiet");
  await spinUntil(() => server.received === "quiet");
  rule.end();
  await clock.advance(100);
  client.socket.write(ORDER);
  await spinUntil(() => calls().some((call) => call.includes("applied")));
  expect(calls()).toEqual([expect.stringContaining("drop-response applied")]);
  expect([await client.closed, client.received]).toEqual(["reset", "hello"]);
});

test("a delayed response arrives after its delay", async () => {
  const { client, clock, calls, relays, server, open } = await start();
  relays.add({ fault: { action: "delay-response", ms: 500 } });
  client.socket.write(ORDER);
  await spinUntil(() => server.received === ORDER);
  // The relay reads the response before it has served a later connection.
  await open();
  expect([client.received, calls()]).toEqual(["hello", []]);
  await clock.advance(500);
  await spinUntil(() => client.received === "hellook");
  expect(calls()).toEqual(["call [3] delay-response applied"]);
});

test.for([
  ["a delayed response", { action: "delay-response", ms: 500 }],
  ["the end of a stall", { action: "stall" }],
] as const)("a call has failed if its client disconnects before %s", async ([, fault]) => {
  const { client, clock, events, relays, open } = await start();
  const rule = relays.add({ times: 1, fault });
  client.socket.write(ORDER);
  await rule.waitForHit(1000);
  await open();
  const abandonedMs = clock.wallMs();
  await new Promise<void>((resolve) => client.socket.end(resolve));
  await open();
  await clock.advance(500);
  rule.end();
  await spinUntil(() => events.length > 0);
  expect(events).toMatchObject([{ effect: "applied", abandonedMs }]);
  expect(hasFailed({ ...events[0]!, timeMs: 0 })).toBe(true);
});

test.for([
  ["has failed if its client has waited", 100, true],
  ["succeeds if its client has only half-closed", 0, false],
] as const)("a call that is answered after a FIN %s", async ([, waitMs, isFailure]) => {
  let isReceived = false;
  const server = createServer({ allowHalfOpen: true }, (socket) => {
    socket.on("data", () => (isReceived = true)).on("end", () => socket.end("ok"));
  });
  const clock = new ManualClock();
  const { port, events } = await startRelay(await listening(server), { clock });
  const client = new RawClient(port);
  client.socket.write(ORDER);
  await spinUntil(() => isReceived);
  await clock.advance(waitMs);
  client.socket.end();
  await client.closed;
  expect(events.map((event) => hasFailed({ ...event, timeMs: 0 }))).toEqual([isFailure]);
});

test("a dependency that is down resets its open and new connections, until the rule ends", async () => {
  const { client, port, open, calls, relays } = await start();
  const rule = relays.add({ fault: { action: "down" } });
  client.socket.write(ORDER);
  expect([await client.closed, await new RawClient(port).closed]).toEqual(["reset", "reset"]);
  rule.end();
  await (await open()).exchange(ORDER, "ok");
  expect(calls()).toEqual(["call [3] down none", "connect [] down none", "call [3] applied"]);
});

test("a dependency that gets no call does not go down", async () => {
  const { client, relays } = await start();
  await client.exchange("ping", "ok");
  relays.add({ fault: { action: "down" } }).end();
  await client.exchange(ORDER, "ok");
  expect(client.received).toBe("hellookok");
});

test("with a filter, the dependency goes down at the first call that matches", async () => {
  const { client, open, relays } = await start();
  const rule = relays.add({ input: "any", fault: { action: "down" } });
  const other = await open();
  await other.exchange("ping", "ok");
  client.socket.write(ORDER);
  expect([await client.closed, await other.closed]).toEqual(["reset", "reset"]);
  expect(rule.hits).toMatchObject([{ inputs: [3] }]);
});

test("rules for an error or for another dependency do not match", async () => {
  const { client, clock, relays } = await start();
  const rule = relays.add({ fault: { action: "error", error: "503" } });
  relays.add({ endpoint: "other", fault: { action: "down" } });
  const hit = rule.waitForHit(100);
  await client.exchange(ORDER, "ok");
  await clock.advance(100);
  expect(await hit).toBeNull();
});

test("records ten equal calls a second, and every call that differs", async () => {
  const { client, clock, calls } = await start();
  for (let count = 0; count < 30; count += 1) await client.exchange("ping", "ok");
  await client.exchange(ORDER, "ok");
  await clock.advance(1000);
  await client.exchange("ping", "ok");
  expect(calls().slice(9)).toEqual(["call [] applied", "call [3] applied", "call [] applied"]);
});
