import { expect, test } from "vitest";
import { errorName } from "../../../../src/protocol/errors/kafka-error.ts";
import type { ListTransactionsRequest } from "../../../../src/protocol/messages/66-list-transactions.ts";
import { describeTransactionsHandler } from "../../../../src/server/api/handlers/65-describe-transactions.ts";
import { listTransactionsHandler } from "../../../../src/server/api/handlers/66-list-transactions.ts";
import { IdPatternFilter } from "../../../../src/server/transaction/id-pattern.ts";
import { ManualClock, WALL_ORIGIN_MS } from "../../../support/manual-clock.ts";
import { callBytes } from "../coordinator/support/handler-calls.ts";
import { metadataIn, PRODUCER, TIMEOUT_MS, TransactionWorld } from "./support/transaction-world.ts";

const LONG_ID = "a".repeat(60);

function openWorld(): Promise<TransactionWorld> {
  return new TransactionWorld()
    .seed(metadataIn("Ongoing"), "app-1")
    .seed(metadataIn("Ongoing", { producerId: 8, startTimestampMs: WALL_ORIGIN_MS - 500 }), "app-2")
    .seed(metadataIn("CompleteAbort", { producerId: 9 }), LONG_ID)
    .load();
}

function list({ coordinator }: TransactionWorld, filters: Partial<ListTransactionsRequest>) {
  const request = { stateFilters: [], producerIdFilters: [], ...filters };
  return callBytes(listTransactionsHandler({ transactions: coordinator }), 2, request);
}

test("describes each transactional id once", async () => {
  const handler = describeTransactionsHandler({ transactions: (await openWorld()).coordinator });
  const transactionalIds = ["app-1", "missing", "", "app-1"];
  const { transactionStates } = await callBytes(handler, 0, { transactionalIds });
  expect(transactionStates.map(({ errorCode }) => errorName(errorCode))).toEqual([
    "NONE",
    "TRANSACTIONAL_ID_NOT_FOUND",
    "INVALID_REQUEST",
  ]);
  expect(transactionStates[0]).toMatchObject({
    ...PRODUCER,
    transactionState: "Ongoing",
    transactionTimeoutMs: TIMEOUT_MS,
    transactionStartTimeMs: WALL_ORIGIN_MS,
    topics: [{ topic: "orders", partitions: [0] }],
  });
});

test.each<[Partial<ListTransactionsRequest>, string[]]>([
  [{}, ["app-1", "app-2", LONG_ID]],
  [{ stateFilters: ["CompleteAbort", "Dead"] }, [LONG_ID]],
  [{ producerIdFilters: [8, 2n ** 62n] }, ["app-2"]],
  [{ durationFilter: 499n }, ["app-2"]],
  [{ durationFilter: 500n }, []],
  [{ transactionalIdPattern: "app-\\d" }, ["app-1", "app-2"]],
  [{ transactionalIdPattern: "app|app-2" }, ["app-2"]],
  [{ transactionalIdPattern: "app.*", producerIdFilters: [7, 9] }, ["app-1"]],
])("lists with filter %#", async (filters, ids) => {
  const response = await list(await openWorld(), filters);
  expect(response).toMatchObject({ errorCode: 0, unknownStateFilters: [] });
  expect(response.transactionStates.map(({ transactionalId }) => transactionalId)).toEqual(ids);
});

test("reports an unknown state, which matches nothing", async () => {
  expect(await list(await openWorld(), { stateFilters: ["Open"] })).toMatchObject({
    unknownStateFilters: ["Open"],
    transactionStates: [],
  });
});

test.each([
  ["is malformed", "a)(b"],
  ["is too long", "a".repeat(10_001)],
  ["expands to a huge program", "(abcdefghijklmnop){1000}"],
])("rejects a pattern that %s", async (_name, transactionalIdPattern) => {
  const { errorCode } = await list(await openWorld(), { transactionalIdPattern });
  expect(errorName(errorCode)).toBe("INVALID_REGULAR_EXPRESSION");
});

test("rejects patterns for a while after a slow one", () => {
  const clock = new ManualClock();
  const filter = new IdPatternFilter(clock);
  const listings = [{ transactionalId: "a", producerId: 7, transactionState: "Empty" }];
  clock.tickMs = 250;
  expect(filter.apply("a", listings)).toEqual(listings);
  clock.tickMs = 0;
  expect(() => filter.apply("a", listings)).toThrow(
    expect.objectContaining({ errorName: "COORDINATOR_LOAD_IN_PROGRESS" }),
  );
  expect(filter.apply("", listings)).toEqual(listings);
  clock.stall(250);
  expect(filter.apply("a", listings)).toEqual(listings);
});

test("lists nothing while a shard is loading", async () => {
  const world = new TransactionWorld().seed(metadataIn("Empty"));
  world.log.gate = new Promise(() => undefined);
  const { errorCode } = await list(await world.load(), {});
  expect(errorName(errorCode)).toBe("COORDINATOR_LOAD_IN_PROGRESS");
});

test("evaluates a pattern that would backtrack exponentially", async () => {
  const { errorCode } = await list(await openWorld(), { transactionalIdPattern: "(a+)+b" });
  expect(errorName(errorCode)).toBe("NONE");
});
