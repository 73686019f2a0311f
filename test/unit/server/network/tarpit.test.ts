import { expect, test } from "vitest";
import {
  type TarpitConnection,
  Tarpit,
  TARPIT_BURST,
  TARPIT_CAPACITY,
  TARPIT_INTERVAL_MS,
} from "../../../../src/server/network/tarpit.ts";
import { ManualClock } from "../../../support/manual-clock.ts";

function setUp() {
  const clock = new ManualClock({ polls: "manual" });
  const tarpit = new Tarpit<TarpitConnection>(clock);
  const released: string[] = [];
  const listenedTo = new Set<string>();
  const add = (clientHost: string, name = ""): TarpitConnection => {
    const connection = {
      clientHost,
      listenForEnd: () => listenedTo.add(clientHost + name),
      drain: () => released.push(clientHost + name),
    };
    tarpit.add(connection);
    return connection;
  };
  const flood = (): void => {
    for (let count = 0; count < TARPIT_BURST; count += 1) add("flood");
    expect(released.splice(0)).toHaveLength(TARPIT_BURST);
  };
  return { clock, tarpit, gone: released, listenedTo, add, flood };
}

test("releases connections beyond the burst at a fixed rate, oldest first", async () => {
  const { clock, gone: released, add, flood } = setUp();
  flood();
  for (const name of ["1", "2", "3"]) add("a", name);
  expect(released).toEqual([]);
  await clock.advance(2 * TARPIT_INTERVAL_MS);
  expect(released).toEqual(["a1", "a2"]);
  await clock.advance(TARPIT_INTERVAL_MS);
  expect(released).toEqual(["a1", "a2", "a3"]);
  expect(clock.pendingCount).toBe(0);
});

test("does not let a flood from one address delay another", async () => {
  const { clock, gone: released, add, flood } = setUp();
  flood();
  for (let count = 0; count < 1_000; count += 1) add("flood");
  add("mistaken");
  await clock.advance(3 * TARPIT_INTERVAL_MS);
  expect(released).toEqual(["flood", "mistaken", "flood"]);
});

test("skips a connection that closed on its own, and leaves no timer", async () => {
  const { clock, tarpit, gone: released, add, flood } = setUp();
  flood();
  const first = add("a", "1");
  const second = add("a", "2");
  const third = add("b");
  tarpit.delete(first);
  expect(tarpit.oldestOf("a")).toBe(second);
  await clock.advance(TARPIT_INTERVAL_MS);
  expect(released).toEqual(["a2"]);
  tarpit.delete(third);
  expect(clock.pendingCount).toBe(0);
});

test("watches only the next connection for a close", () => {
  const { tarpit, gone: released, listenedTo, add, flood } = setUp();
  flood();
  const [first] = [add("a", "1"), add("a", "2"), add("a", "3")];
  expect([...listenedTo]).toEqual(["a1"]);
  tarpit.delete(first);
  expect([[...listenedTo], released]).toEqual([["a1", "a2"], []]);
});

test("releases new connections immediately when full", async () => {
  const { clock, tarpit, gone: released, add, flood } = setUp();
  flood();
  const kept = Array.from({ length: TARPIT_CAPACITY }, () => add("flood"));
  add("a");
  expect(released).toEqual(["a"]);
  tarpit.delete(kept[7]!);
  await clock.advance(TARPIT_INTERVAL_MS);
  for (const host of ["b", "c", "d"]) add(host);
  expect(released).toEqual(["a", "flood", "d"]);
});

test("allows only one burst, however long it was idle", async () => {
  const { clock, gone: released, add, flood } = setUp();
  flood();
  await clock.advance(3_600_000);
  flood();
  add("a");
  expect(released).toEqual([]);
});
