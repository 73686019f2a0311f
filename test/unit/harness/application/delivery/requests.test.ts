import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { describe, expect, onTestFinished, test } from "vitest";
import {
  type DeliveryOptions,
  deliverySpecOf,
} from "../../../../../src/harness/application/delivery/spec.ts";
import { Saved } from "../../../../../src/harness/application/delivery/common/saved.ts";
import { describeDoubt } from "../../../../../src/harness/report/doubts.ts";
import { ManualClock } from "../../../../support/manual-clock.ts";
import { finish, trackerOf } from "./support.ts";

/** Starts a feed that makes a cart and checks it out. `checkout` gives the response for a cart, or null for a 503. */
async function shop(
  checkout: (cart: number) => object | null,
  options: DeliveryOptions = {},
  pointer = "/orderId",
) {
  const requests: string[] = [];
  let cartCount = 0;
  const server = createServer((request, response) => {
    void text(request).then((body) => {
      const { method, url = "", headers } = request;
      requests.push(`${method} ${url} ${headers.authorization} ${body}`);
      const result = url === "/carts" ? { id: ++cartCount } : checkout(Number(url.slice(7)));
      response.writeHead(result === null ? 503 : 200).end(JSON.stringify(result ?? undefined));
    });
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void server.close());
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/carts`;
  const feed = [
    { url, body: "{}", save: { cart: "/id" } },
    { url: `${url}/{cart}`, method: "PUT", body: "cart {cart}", save: { id: pointer } },
  ];
  const [clock, secrets] = [new ManualClock(), new Saved()];
  const tracker = trackerOf({ feed, expect: ["stdout:(.+)"], ...options }, { clock, secrets });
  await tracker.prepare();
  tracker.pauseFeed(true);
  tracker.startFeed();
  const send = async (count: number) => {
    const inputs: (number | null)[] = [];
    while (inputs.length < count) inputs.push(...(await tracker.feedControl!.send([null])));
    return inputs;
  };
  const print = async (lines: readonly string[]) => {
    for (const line of lines)
      tracker.onOutput({ timeMs: 0, process: "application", stream: "stdout", text: line });
    await clock.advance(1_000);
    await tracker.poll();
  };
  return { tracker, requests, secrets, send, print };
}

test("a saved value goes into the later requests, and a saved id is the one that must arrive", async () => {
  const { tracker, requests, send, print } = await shop((cart) => ({ orderId: `o-${cart}` }), {
    headers: { Authorization: "key" },
  });
  expect(await send(2)).toEqual([0, 1]);
  expect(requests.slice(2)).toEqual(["POST /carts key {}", "PUT /carts/2 key cart 2"]);
  await print(["o-2 done", "o-11 done"]);
  const { ids, sinks } = await finish(tracker);
  expect([ids, sinks[0]!.contents!.inputs]).toEqual([["o-1", "o-2"], [1]]);
});

test("each saved value but the id is a secret", async () => {
  const { secrets, send } = await shop((cart) => ({ orderId: `o-${cart}` }));
  await send(2);
  expect(secrets.secrets.map(([, value]) => value)).toEqual(["1", "2"]);
});

test("output waits for the values of the first input, and of those in flight, even if they fail", async () => {
  const knownCounts: number[] = [];
  const print = () => secrets.whenKnown(() => knownCounts.push(secrets.secrets.length));
  const { secrets, send } = await shop((cart) => (cart === 1 ? { orderId: 1 } : null));
  print();
  await send(1);
  const sending = send(1);
  print();
  await sending;
  print();
  expect(knownCounts).toEqual([1, 2, 2]);
});

test.for<[object | null, string]>([
  [null, "HTTP 503"],
  [{ order: 2 }, "cannot save {id}: the JSON has no value at /orderId, only order"],
  [{ orderId: 1 }, "the response has the id of an earlier input"],
])("an input is not accepted after the response %j", async ([response, error]) => {
  const { tracker, send } = await shop((cart) => (cart === 1 ? { orderId: 1 } : response));
  expect(await send(2)).toEqual([0, null]);
  expect((await finish(tracker)).inputError).toBe(`request 2: ${error}`);
});

test("an id that is assigned again is a gap, because its output may be that of the later input", async () => {
  const { tracker, send, print } = await shop((cart) => ({ orderId: `o-${Math.min(cart, 2)}` }));
  await send(3);
  await print(["o-1", "o-2"]);
  const { sinks } = await finish(tracker);
  expect(sinks[0]!.contents!.gaps).toEqual([{ kind: "reused-id", inputs: [1] }]);
});

describe("reused-id", () => {
  const UNIQUE = { headers: { "Idempotency-Key": "{uuid}" } };
  const FIRST = [1, 2, 3, 4, 5];

  test.for<[string, number[], DeliveryOptions, number | null]>([
    ["another id came in between", [...FIRST, 4], {}, 5],
    ["the requests differ", [...FIRST, 5], UNIQUE, 5],
    ["the request may be a retry", [...FIRST, 5], {}, null],
    ["ids have repeated from the start", [1, 1, 2, 3, 4, 5, 6, 2], UNIQUE, null],
  ])("if %s, the last of %j", async ([, orders, options, input]) => {
    const { send } = await shop((cart) => ({ orderId: orders[cart - 1] }), options);
    expect((await send(orders.length)).at(-1)).toBe(input);
  });

  test.for<[string[], string[], number[]]>([
    [[], ["o-4"], [5]],
    [["o-4"], [], [3]],
    [["o-4"], ["o-4", "o-6"], [3, 5, 6]],
  ])(
    "the outputs %j before and %j after the reuse belong to %j",
    async ([before, after, inputs]) => {
      const orders = [...FIRST, 4, 6];
      const { tracker, send, print } = await shop((cart) => ({ orderId: `o-${orders[cart - 1]}` }));
      await send(5);
      await print(before);
      await send(2);
      await print(after);
      expect((await finish(tracker)).sinks[0]!.contents).toMatchObject({
        inputs,
        gaps: [{ kind: "reused-id", inputs: [3] }],
      });
    },
  );

  test("a line that lists many outputs may have one for each input with the id", async () => {
    const orders = [...FIRST, 4].map((order) => `o-${order}`);
    const { tracker, send, print } = await shop((cart) => ({ orderId: orders[cart - 1] }));
    await send(6);
    await print([JSON.stringify(orders)]);
    expect(tracker.deliveries.arrivedCount).toBe(6);
    const { sinks } = await finish(tracker);
    expect(sinks[0]!.contents!.gaps).toContainEqual({ kind: "ambiguous", inputs: [3] });
  });

  test("inputs that overlap may have the id of their batch", async () => {
    const { tracker, send } = await shop((cart) => ({ orderId: Math.min(cart, 6) }), UNIQUE);
    await send(5);
    expect(new Set(await tracker.feedControl!.send([null, null]))).toEqual(new Set([5, null]));
  });
});

test("the check gets the assigned ids, and null where no response has told one", async () => {
  const folder = mkdtempSync(join(tmpdir(), "holdfast-requests-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const { tracker, send } = await shop((cart) => (cart === 1 ? { orderId: 7 } : null), {
    check: `cat > ${folder}/inputs`,
  });
  await send(2);
  await tracker.check!.run(new AbortController().signal);
  await tracker.finish();
  expect(readFileSync(`${folder}/inputs`, "utf8").trim().split("\n")).toEqual([
    '{"id":"7","status":"accepted","key":null,"value":"cart 1"}',
    '{"id":null,"status":"uncertain","key":null,"value":"cart 2"}',
  ]);
});

describe("a serial number as the id", () => {
  const FIRST = [1, 2, 3, 4, 5, 6];

  /** Orders 1 to 8 are accepted, and 7 is lost. `lineOf` gets an order, and the number of its output. */
  async function loseSeventh(lineOf: (order: number, row: number) => string, name = "orderId") {
    const { tracker, send, print } = await shop((cart) => ({ [name]: cart }), {}, `/${name}`);
    await send(8);
    await print(FIRST.map((order) => lineOf(order, order)));
    await print([lineOf(8, 7)]);
    const { ids, sinks } = await finish(tracker);
    const { inputs, gaps } = sinks[0]!.contents!;
    return { found: inputs.map((input) => Number(ids[input])), gaps };
  }

  test.for<[string, (order: number, row: number) => string]>([
    ["a quantity", (order) => `{"quantity":7,"order":${order}}`],
    ["a column", (order) => `7|${order % 2 === 0 ? "" : "note"}|${order}|1`],
    ["a time", (order, row) => `2026-07-07T07:07:${row}.7 done ${order}`],
    ["a UUID", (order) => `0000000a-000${"1a"[order % 2]}-b000-8000-c00000000000 saved ${order}`],
    ["a path", (order) => `/shops/7/orders/${order}`],
    ["JSON in a string", (order) => JSON.stringify({ payload: `{"n":7,"order":${order}}` })],
    ["a serial number of another name", (order, row) => `{"id":${row},"order_id":${order}}`],
  ])("is not confused with %s", async ([, lineOf]) => {
    expect(await loseSeventh(lineOf)).toEqual({ found: [...FIRST, 8], gaps: [] });
  });

  test("is ambiguous where two numbers that both fit differ", async () => {
    expect(await loseSeventh((order, row) => `${row}|${order}`)).toEqual({
      found: FIRST,
      gaps: [{ kind: "ambiguous", inputs: [6, 7] }],
    });
  });

  test("is ambiguous where its word is repeated", async () => {
    const lineOf = (order: number) =>
      `${order === 8 ? "skipped order 7 " : ""}saved order ${order}`;
    expect(await loseSeventh(lineOf)).toEqual({
      found: FIRST,
      gaps: [{ kind: "ambiguous", inputs: [6, 7] }],
    });
  });

  test.for(["could not save order 7", "saved order 7, but rolled back"])(
    "is ambiguous in another sentence: %s",
    async (line) => {
      const lineOf = (order: number) => (order === 8 ? line : `saved order ${order}`);
      expect(await loseSeventh(lineOf)).toEqual({
        found: FIRST,
        gaps: [{ kind: "ambiguous", inputs: [6] }],
      });
    },
  );

  test("is not recognized by the name id, which may be the sink's own key", async () => {
    expect(await loseSeventh((order, row) => `{"id":${row},"cart":${order}}`, "id")).toEqual({
      found: FIRST,
      gaps: [{ kind: "ambiguous", inputs: [6, 7] }],
    });
  });

  test.for<[string, object]>([
    ['{"order":99,"attempts":3}', { inputs: [], gaps: [{ kind: "ambiguous", inputs: [2] }] }],
    ["retry in 3 seconds", { inputs: [], gaps: [{ kind: "ambiguous", inputs: [2] }] }],
    ["2", { inputs: [1], gaps: [] }],
    ['{"order_id":99,"attempts":3}', { inputs: [], gaps: [] }],
    ['{"order_id":2,"attempts":3}', { inputs: [1], gaps: [] }],
  ])("is not guessed from the single output %s", async ([line, contents]) => {
    const { tracker, send, print } = await shop((cart) => ({ orderId: cart }));
    await send(3);
    await print([line]);
    expect((await finish(tracker)).sinks[0]!.contents).toMatchObject(contents);
  });

  test("is not learned from an alternative sink, whose own numbers fit too", async () => {
    const options = { expect: ["stdout:done (.+)"], orExpect: ["stdout:dead (.+)"] };
    const { tracker, send, print } = await shop((cart) => ({ orderId: cart }), options);
    await send(6);
    await print(FIRST.map((offset) => `dead {"offset":${offset}}`));
    expect((await finish(tracker)).sinks[1]!.contents).toMatchObject({
      inputs: [],
      gaps: [{ kind: "ambiguous" }],
    });
  });

  test("that is never found has a remedy", async () => {
    const { tracker, send } = await shop((cart) => ({ orderId: cart }));
    await send(1);
    const [doubt] = (await finish(tracker)).doubts();
    expect(describeDoubt(doubt!).remedy).toContain("prints only the id");
  });
});

const ASSIGNING = { url: "http://localhost:{port}/orders", save: { id: "/id" } };

test.for<[DeliveryOptions, string]>([
  [{ feed: [] }, "has no request"],
  [{ feed: [{ url: "localhost/orders" }] }, "Use a URL"],
  [{ feed: [{ url: "http://localhost/orders" }] }, "No request of feed has {id}"],
  [{ feed: [ASSIGNING, ASSIGNING] }, "Several requests save id"],
  [{ feed: [ASSIGNING], value: "{id}" }, "Remove --value"],
  [{ feed: [ASSIGNING], guarantee: ["idempotent"] }, "the application assigns the ids"],
])("rejects %j", ([options, message]) => {
  expect(() => deliverySpecOf(options)).toThrow(message);
});
