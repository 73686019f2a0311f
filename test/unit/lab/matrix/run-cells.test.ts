import { expect, test } from "vitest";
import { cellName, faultOf, selectCells } from "../../../../src/lab/matrix/grid.ts";
import { type CellRun, measureAcks } from "../../../../src/lab/matrix/results.ts";
import { runCells } from "../../../../src/lab/matrix/run-cells.ts";
import { renderLabPage } from "../../../../src/lab/page/page.ts";

const LOSSY = "acks=1,flush=never/leader-crash";
const SAFE = "acks=all,min-isr=2,flush=never/leader-crash";
const LOSS = { observed: { "unreplicated-tail": 2 }, lostOffsets: [8, 9] };
const HISTORY = { faultMs: 1000, faultEndMs: 3000, leaders: [{ ms: 0, leader: 1, isr: [1, 2] }] };

/** Runs one cell with a runner that returns the given changes for each seed. */
async function run(name: string, changes: Record<number, Partial<CellRun>>, seeds?: number[]) {
  const plan = { profile: "kafka", cells: selectCells([name]) } as const;
  const [report] = await runCells({ ...plan, seeds: seeds ?? null }, ({ kind, rows }, seed) =>
    Promise.resolve(
      rows.map((row) => ({
        cell: cellName({ row, kind }),
        seed,
        variant: faultOf(kind, seed).variant,
        allowed: name === LOSSY ? ["unreplicated-tail"] : [],
        observed: {},
        violations: [],
        lostOffsets: [],
        ...measureAcks([{ ackedMs: 990, isLost: false }], HISTORY),
        ...changes[seed],
      })),
    ),
  );
  return report!;
}

test("runs further seeds until a possible loss occurs, and replays that seed", async () => {
  expect(await run(LOSSY, { 3: LOSS })).toMatchObject({
    result: "as expected",
    observed: "lost unreplicated records (2) in 1 of 3 runs",
    replay: `holdfast lab --profile kafka --cell ${LOSSY} --replay 3`,
  });
});

test("runs one seed for a cell that cannot lose records", async () => {
  expect((await run(SAFE, {})).runs).toHaveLength(1);
});

test("reports a possible loss that no seed shows", async () => {
  expect((await run(LOSSY, {})).result).toBe("loss not reproduced");
});

test("replays a violation rather than an earlier loss, and shows it on the page as text", async () => {
  const cell = await run(LOSSY, { 5: LOSS, 6: { violations: ["<b>lost</b>"] } }, [5, 6]);
  expect(cell).toMatchObject({ result: "violation", seed: 6 });
  const page = renderLabPage({
    ok: false,
    profile: "kafka",
    seconds: 1,
    cells: [cell],
  });
  expect(page).toContain("1 cell broke a guarantee");
  expect(page).toContain("--replay 6");
  expect(page).toMatch(/<dt>Problem<\/dt><dd>&[^<]*lost/);
});

test("dates the timeline from the fault, and counts the ack that triggers it as before", () => {
  const acks = [950, 1000, 1600].map((ackedMs) => ({ ackedMs, isLost: ackedMs === 1000 }));
  expect(measureAcks(acks, HISTORY)).toEqual({
    ackedCount: 3,
    writeGapMs: 1400,
    timeline: {
      faultEndMs: 2000,
      acks: [
        { ms: -100, count: 2, lost: 1 },
        { ms: 500, count: 1, lost: 0 },
      ],
      leaders: [{ ms: -1000, leader: 1, isr: [1, 2] }],
    },
  });
});
