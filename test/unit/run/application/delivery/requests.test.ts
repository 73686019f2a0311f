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
} from "../../../../../src/run/application/delivery/spec.ts";
import { Saved } from "../../../../../src/run/application/delivery/common/saved.ts";
import { describeDoubt } from "../../../../../src/audit/report/findings/doubts.ts";
import type { RunEvent } from "../../../../../src/timeline/run-events.ts";
import { ManualClock } from "../../../../support/manual-clock.ts";
import { finish, trackerOf } from "./support.ts";

/** Starts a feed that makes a cart and checks it out. `checkout` gives the response for a cart, or null for `errorStatus`. */
async function shop(
  checkout: (cart: number) => object | null,
  options: DeliveryOptions = {},
  errorStatus = 503,
) {
  const requests: string[] = [];
  let cartCount = 0;
  const server = createServer((request, response) => {
    void text(request).then((body) => {
      const { method, url = "", headers } = request;
      requests.push(`${method} ${url} ${headers.authorization} ${body}`);
      const result = url === "/carts" ? { id: ++cartCount } : checkout(Number(url.slice(7)));
      response
        .writeHead(result === null ? errorStatus : 200)
        .end(JSON.stringify(result ?? undefined));
    });
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void server.close());
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/carts`;
  const feed = [
    { url, body: "{}", save: { cart: "/id" } },
    { url: `${url}/{cart}`, method: "PUT", body: "cart {cart}", save: { id: "/orderId" } },
  ];
  const events: RunEvent[] = [];
  const clock = new ManualClock();
  const learned: string[] = [];
  const secrets = new Saved([], (_name, value) => void learned.push(value));
  const tracker = trackerOf(
    { feed, expect: ["stdout:(.+)"], ...options },
    { clock, secrets },
    events,
  );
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
  return { tracker, events, requests, secrets, learned, send, print };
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

test("an input has the last response, and acceptedBody applies only to that", async () => {
  const { tracker, events, send } = await shop((cart) => ({ orderId: `o-${cart}`, ok: cart > 1 }), {
    acceptedBody: '"ok":true',
  });
  expect(await send(2)).toEqual([null, 0]);
  await tracker.finish();
  expect(events.filter(({ kind }) => kind === "input")).toMatchObject([
    { response: '{"orderId":"o-2","ok":true}' },
  ]);
});

test("each saved value but the id is a secret", async () => {
  const { learned, send } = await shop((cart) => ({ orderId: `o-${cart}` }));
  await send(2);
  expect(learned).toEqual(["1", "2"]);
});

test("output waits for the values of the first input, and of those in flight, even if they fail", async () => {
  const knownCounts: number[] = [];
  const print = () => secrets.whenKnown(() => knownCounts.push(learned.length));
  const { secrets, learned, send } = await shop((cart) => (cart === 1 ? { orderId: 1 } : null));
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
])("an input is not accepted after the response %j", async ([response, error]) => {
  const { tracker, send } = await shop((cart) => (cart === 1 ? { orderId: 1 } : response));
  expect(await send(2)).toEqual([0, null]);
  expect((await finish(tracker)).inputError).toBe(`request 2: ${error}`);
});

test.for([
  [401, true],
  [403, true],
  [503, false],
] as const)("whether HTTP %i locks the feed out is %s", async ([status, expected]) => {
  const { tracker, send } = await shop(() => null, {}, status);
  await send(1);
  expect((await finish(tracker)).isLockedOut).toBe(expected);
});

test("an id that is assigned again is recorded as reused, and makes no further input", async () => {
  const { tracker, send } = await shop((cart) => ({ orderId: `o-${[1, 2, 2, 3][cart - 1]}` }));
  expect(await send(3)).toEqual([0, 1, null]);
  expect(tracker.deliveries.inputError).toBe("the response has the id of an earlier input");
  expect(await send(1)).toEqual([2]);
  expect((await finish(tracker)).reused).toEqual(new Set([1]));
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
  test.for<[string, string, number[]]>([
    ["/order", '{"id":1,"order":2,"quantity":3}', [2]],
    ["/order", '{"order":"2"}', [2]],
    ["/order", '{"order":2.3,"cart":{"order":1}}', []],
    ["/order", "retry in 3 seconds", []],
    ["/payload/order", JSON.stringify({ payload: '{"n":1,"order":2}' }), [2]],
    ["/*/id", '[{"id":1,"n":2},{"id":3}]', [1, 3]],
    ["column:1", "2", [2]],
    ["column:3", "1|| 2 |3", [2]],
    [String.raw`pattern:saved order (\d+)`, "skipped order 1, saved order 2", [2]],
  ])("at %s of %s is %j", async ([idAt, line, found]) => {
    const { tracker, send, print } = await shop((cart) => ({ orderId: cart }), { idAt: [idAt] });
    await send(3);
    await print([line]);
    const { ids, sinks } = await finish(tracker);
    expect(sinks[0]!.contents!.inputs.map((input) => Number(ids[input]))).toEqual(found);
  });

  test("may have another location in each sink", async () => {
    const { tracker, send, print } = await shop((cart) => ({ orderId: cart }), {
      expect: ["stdout:done (.+)"],
      orExpect: ["stdout:dead (.+)"],
      idAt: ["column:1", "column:2"],
    });
    await send(3);
    await print(["done 1,3", "dead 3,2"]);
    const { sinks } = await finish(tracker);
    expect(sinks.map(({ contents }) => contents!.inputs)).toEqual([[0], [1]]);
  });

  test("needs a location", async () => {
    const { tracker, send } = await shop((cart) => ({ orderId: cart }));
    await send(3);
    await expect(tracker.poll()).rejects.toThrow("id-at: /orderId");
    await expect(tracker.finish()).rejects.toMatchObject({ code: "INVALID_ARGUMENT" });
  });

  test("that is never found has a remedy", async () => {
    const { tracker, send } = await shop((cart) => ({ orderId: cart }), { idAt: ["/id"] });
    await send(1);
    const [doubt] = (await finish(tracker)).doubts();
    expect(describeDoubt(doubt!).remedy).toContain("--id-at");
  });
});

const ASSIGNING = { url: "http://localhost:{port}/orders", save: { id: "/id" } };

test.for<[DeliveryOptions, string]>([
  [{ feed: "stdin", acceptedBody: "ok" }, "needs an HTTP URL"],
  [{ feed: [ASSIGNING], acceptedBody: "(" }, "Invalid --accepted-body"],
  [{ feed: [] }, "has no request"],
  [{ feed: [{ url: "localhost/orders" }] }, "Use a URL"],
  [{ feed: [{ url: "http://localhost/orders" }] }, "No request of feed has {id}"],
  [{ feed: [ASSIGNING, ASSIGNING] }, "Several requests save id"],
  [{ feed: [ASSIGNING], value: "{id}" }, "Remove --value"],
  [{ feed: [ASSIGNING], guarantee: ["idempotent"] }, "the application assigns the ids"],
  [{ feed: "stdin", idAt: ["/id"] }, "Add --expect"],
  [{ feed: "stdin", expect: ["topic:a"], idAt: [{}] }, "names no kind"],
  [{ feed: "stdin", expect: ["topic:a"], idAt: [{ a: "id" }] }, "Use a JSON Pointer"],
  [
    { feed: "stdin", expect: ["topic:a"], idAt: [{ a: "/a" }], outputsPerInput: [2] },
    "Set it to 1",
  ],
  [{ feed: [ASSIGNING], expect: ["topic:a"], idAt: ["/a", "/b"] }, "one for each --expect"],
  [{ feed: [ASSIGNING], expect: ["topic:a"], idAt: ["column:0"] }, "Use a JSON Pointer"],
  [{ feed: [ASSIGNING], expect: ["topic:a"], idAt: ["pattern:id"] }, "has no group"],
])("rejects %j", ([options, message]) => {
  expect(() => deliverySpecOf(options)).toThrow(message);
});
