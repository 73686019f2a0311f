import { expect, test } from "vitest";
import { RequestGate } from "../../../../src/kit/wire/request-gate.ts";

function setUp() {
  const sent: unknown[] = [];
  const info: { pid: number | null } = { pid: 100 };
  const node = { info, send: (_name: string, input: unknown) => void sent.push(input) };
  const gate = new RequestGate([node]);
  const arrive = (holdId: number, api: string): void => {
    const names = { topics: [], groups: [], transactionalIds: [], clientId: "app" };
    const sender = { port: 1, acks: null, timeoutMs: 0 };
    const request = { api, apiVersion: 0, correlationId: holdId, fault: null, sender, ...names };
    gate.onMessage(node, { kind: "request-held", holdId, request });
  };
  return { gate, node, sent, arrive };
}

test("keeps the overlapping session's requests held when the other session releases all", () => {
  const { gate, sent, arrive } = setUp();
  gate.main.hold(["Produce"]);
  arrive(1, "Produce");
  gate.overlapping.hold(["Produce"]);
  arrive(2, "Produce");
  gate.main.open();
  expect(sent).toEqual([{ apis: ["Produce"] }, { holdId: 1 }]);
  expect(gate.overlapping.held).toMatchObject([{ holdId: 2 }]);
});

test("passes a request on to the other session, unless it has got a fault", () => {
  const { gate, sent, arrive } = setUp();
  const rule = { id: 1, action: "blackhole" } as const;
  for (const queue of [gate.main, gate.overlapping]) queue.hold(["Fetch"]);
  for (const holdId of [1, 2]) arrive(holdId, "Fetch");
  gate.overlapping.release(gate.overlapping.held[0]!, rule);
  gate.overlapping.open();
  expect(sent).toEqual([{ apis: ["Fetch"] }, { holdId: 1, rule }]);
  expect(gate.main.held).toMatchObject([{ holdId: 2 }]);
});

test("keeps the requests that are set aside, also later ones, while all others proceed", () => {
  const { gate, sent, arrive } = setUp();
  const filter = { api: "Produce", matches: ({ holdId }: { holdId: number }) => holdId % 2 === 1 };
  gate.main.hold(["Produce"]);
  for (const holdId of [1, 2]) arrive(holdId, "Produce");
  gate.main.setAside(filter);
  gate.main.open();
  for (const holdId of [3, 4]) arrive(holdId, "Produce");
  expect(sent.splice(0)).toEqual([{ apis: ["Produce"] }, { holdId: 2 }, { holdId: 4 }]);
  for (const request of gate.main.takeBack(filter)) gate.main.release(request);
  expect(sent).toEqual([{ apis: [] }, { holdId: 1 }, { holdId: 3 }]);
});

test("reports the requests that a node still held when its process ended", () => {
  const { gate, node, arrive } = setUp();
  gate.main.hold(["Produce"]);
  for (const holdId of [1, 2, 3]) arrive(holdId, "Produce");
  gate.main.release(gate.main.held[0]!);
  node.info.pid = null;
  gate.main.release(gate.main.held[0]!);
  node.info.pid = 101;
  expect(gate.restore(node).map(({ request }) => request.correlationId)).toEqual([2, 3]);
  expect(gate.restore(node)).toEqual([]);
});
