import { beforeAll, describe, expect, test } from "vitest";
import { must } from "../../../src/base/assert.ts";
import { SeededRandom } from "../../../src/base/random.ts";
import { codecFor } from "../../../src/protocol/codec/codec.ts";
import { InlineOffload } from "../../../src/server/process/offload.ts";
import { fuzzBatches, loadBatches } from "./batches.ts";
import { fuzzCodecs } from "./codecs.ts";
import { growth, heldMemory, valueBytes } from "./memory.ts";
import { mutate } from "./mutate.ts";
import { Tally } from "./tally.ts";
import { type Group, loadGroups } from "./vectors.ts";

let groups: readonly Group[] = [];
const offload = new InlineOffload();

beforeAll(() => {
  groups = loadGroups();
});

describe("fuzzer", () => {
  test("finds no violation in a short run, in which most frames reach the body", () => {
    const tally = new Tally();
    fuzzCodecs(groups, tally, { seed: "short", start: 0, count: 6000 });
    expect(tally.violations).toEqual([]);
    expect(tally.pastHeader).toBeGreaterThan(3000);
    // Expect both valid values and errors: a mutator that breaks every frame would test little.
    expect(tally.outcomes.get("body: value")).toBeGreaterThan(600);
    expect(tally.outcomes.get("body: truncated")).toBeGreaterThan(600);
  });

  test("finds no violation in a short run over record batches", async () => {
    const tally = new Tally();
    await fuzzBatches(loadBatches(), tally, offload, {
      seed: "short",
      start: 0,
      count: 1000,
    });
    expect(tally.violations).toEqual([]);
    expect(tally.outcomes.get("batch: accepted from a client")).toBeGreaterThan(50);
    expect(tally.outcomes.get("records: read")).toBeGreaterThan(100);
  });

  test("reports a codec that throws an unexpected error type", () => {
    const group = must(groups[0], "vector groups must exist");
    const broken = {
      ...group.api.request,
      get fields(): never {
        throw new RangeError("planted");
      },
    };
    const tally = new Tally();
    const planted = { ...group, isRequest: false, api: { ...group.api, response: broken } };
    fuzzCodecs([planted], tally, { seed: "planted", start: 0, count: 10 });
    expect(tally.violations.length).toBeGreaterThan(0);
    expect(tally.violations[0]).toContain("RangeError: planted");
  });

  test("generates the same frame from the same seed and index", () => {
    const { vectors } = must(groups[5], "vector groups must exist");
    const { bytes, bodySites } = must(vectors[0], "the group must have vectors");
    const source = { bytes, sites: bodySites };
    const make = (seed: string): string =>
      mutate(new SeededRandom(seed), source, source).bytes.toString("hex");
    const frames = Array.from({ length: 50 }, (_, index) => make(`s/${index}`));
    expect(frames).toEqual(Array.from({ length: 50 }, (_, index) => make(`s/${index}`)));
    expect(new Set(frames).size).toBeGreaterThan(20);
  });

  test("reports heap growth by object type and ignores compiled code", async () => {
    class Kept {
      readonly next: Kept | null;
      constructor(next: Kept | null) {
        this.next = next;
      }
    }
    const before = await heldMemory();
    let kept = new Kept(null);
    for (let bytes = 0; bytes < before.totalBytes / 5; bytes += 32) kept = new Kept(kept);
    const after = await heldMemory();
    expect(growth(before, after)).toMatch(/^object Kept \d+\.\d MiB/);
    expect(growth(before, before)).toBeNull();
    expect(kept.next).not.toBeNull();
    expect([...after.bytesByKind.keys()]).toContain("array");
    expect([...after.bytesByKind.keys()]).not.toContain("code");
  }, 120_000);

  test("estimates the memory size of a decoded value", () => {
    const group = must(
      groups.find(({ api, isRequest }) => isRequest && api.name === "Metadata"),
      "Metadata must have vectors",
    );
    const codec = codecFor(group.api.request, group.version);
    const value = (topics: number): number =>
      valueBytes(
        codec.decode(
          codec.encode({ topics: Array.from({ length: topics }, () => ({ name: "t" })) }),
        ),
      );
    expect(value(1000) - value(0)).toBeGreaterThan(1000 * 32);
  });
});
