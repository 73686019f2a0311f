import { expect, test } from "vitest";
import {
  FRESH_WAIT_MS,
  type Lookup,
  LOOKUP_RETRY_MS,
  LOOKUP_TIMEOUT_MS,
  MAX_HOSTS,
  MAX_LOOKUPS_PER_HOST,
  RECENT_MS,
  sharedLookup,
  STALE_WAIT_MS,
} from "../../../src/base/host-lookup.ts";
import { ManualClock } from "../../support/manual-clock.ts";

const NOT_FOUND = Object.assign(new Error("not found"), { code: "ENOTFOUND" });

/** `lookups` has the callback of each lookup that has started, and `results` what each caller has received. */
function setUp() {
  const clock = new ManualClock();
  const lookups: Parameters<Lookup>[2][] = [];
  const results: unknown[] = [];
  const lookUp = sharedLookup(clock, (_host, _options, done) => void lookups.push(done));
  const request = (host = "node") =>
    lookUp(host, {}, (error, address) => void results.push(error?.code ?? address));
  return { clock, lookups, results, request };
}

test("callers share a lookup in flight", async () => {
  const { clock, lookups, results, request } = setUp();
  request();
  await clock.advance(5_000);
  request();
  expect(lookups).toHaveLength(1);
  lookups[0]!(null, "first");
  await clock.advance(LOOKUP_TIMEOUT_MS);
  expect(results).toEqual(["first", "first"]);
});

test("a caller gets the previous address only while the lookup is slow", async () => {
  const { clock, lookups, results, request } = setUp();
  request();
  lookups[0]!(null, "first");
  request();
  lookups[1]!(null, "second");
  request();
  await clock.advance(FRESH_WAIT_MS);
  lookups[2]!(null, "third");
  request();
  await clock.advance(FRESH_WAIT_MS);
  expect(results).toEqual(["first", "second", "second", "third"]);
});

test("an old address is used only if the caller cannot wait for the lookup", async () => {
  const { clock, lookups, results, request } = setUp();
  request();
  lookups[0]!(null, "first");
  await clock.advance(RECENT_MS);
  request();
  await clock.advance(STALE_WAIT_MS - 1);
  lookups[1]!(null, "moved");
  await clock.advance(RECENT_MS);
  request();
  await clock.advance(STALE_WAIT_MS);
  expect(results).toEqual(["first", "moved", "moved"]);
});

test("a failed lookup forgets the address, and is not remembered itself", async () => {
  const { clock, lookups, results, request } = setUp();
  request();
  lookups[0]!(null, "first");
  request();
  lookups[1]!(NOT_FOUND, []);
  request();
  await clock.advance(5_000);
  lookups[2]!(null, "second");
  expect(results).toEqual(["first", "ENOTFOUND", "second"]);
});

test("a later lookup overtakes one that hangs, whose result is then ignored", async () => {
  const { clock, lookups, results, request } = setUp();
  request();
  await clock.advance(LOOKUP_RETRY_MS);
  request();
  lookups[1]!(null, "new");
  request();
  lookups[0]!(null, "old");
  await clock.advance(FRESH_WAIT_MS);
  expect(results).toEqual(["new", "new", "new"]);
  expect(lookups).toHaveLength(3);
});

test("lookups that hang take a limited number of threads, and their callers time out", async () => {
  const { clock, lookups, results, request } = setUp();
  for (let count = 0; count < 100; count += 1) {
    request();
    await clock.advance(1_000);
  }
  await clock.advance(LOOKUP_TIMEOUT_MS);
  expect(lookups).toHaveLength(MAX_LOOKUPS_PER_HOST);
  expect(results).toEqual(Array.from({ length: 100 }, () => "ETIMEOUT"));
});

test("forgets the least recently used host beyond the limit", async () => {
  const { clock, lookups, results, request } = setUp();
  for (let index = 0; index <= MAX_HOSTS; index += 1) {
    request(`node-${index}`);
    lookups[index]!(null, `address-${index}`);
  }
  results.length = 0;
  request("node-1");
  request("node-0");
  await clock.advance(FRESH_WAIT_MS);
  expect(results).toEqual(["address-1"]);
});
