import { readdirSync, readFileSync } from "node:fs";
import { describe, expect, test } from "vitest";
import type { Plan, RunReport, Verdict } from "../../../src/index.ts";
import { CLIENTS_PAGE, clientsPage, currentClientsPage } from "../../field/clients/support/page.ts";
import type { Failure, Result } from "../../field/clients/support/results.ts";
import { currentReplaysPage, REPLAYS_PAGE, replaysPage } from "../../field/replays/support/page.ts";
import { allSubjects } from "../../field/replays/support/subjects.ts";
import { obstacleOf, type Replay, replay } from "../../field/support/replay.ts";
import {
  currentFoundPage,
  type Entry,
  FOUND_PAGE,
  foundPage,
  type Run,
} from "../../field/study/support/page.ts";
import type { Program } from "../../field/study/support/programs.ts";

const planOf = (scenario: string): Plan => ({ version: 1, steps: [{ scenario }] });
const PASSED: Replay = {
  verdict: "passed",
  kinds: [],
  confirmed: [],
  reason: null,
  seconds: 5,
  runCount: 1,
};
const LOST: Replay = { ...PASSED, verdict: "failed", kinds: ["lost"], confirmed: ["missing"] };
const NOT_RUN: Replay = { ...PASSED, verdict: "inconclusive", reason: "No power.", runCount: 0 };

describe("a replay", () => {
  const runOf = (verdict: Verdict, isInterrupted = false) => ({
    report: {
      verdict,
      findings: [],
      doubts: [],
      run: { isInterrupted, failures: [] },
    } as unknown as RunReport,
    confirmed: null,
  });
  const options = { target: "kafka", plan: planOf("lost-ack"), maxRuns: 3 } as const;

  test("ends at the first run that shows harm", async () => {
    const play = (run: number) => Promise.resolve(runOf(run === 2 ? "failed" : "passed"));
    expect(await replay({ ...options, play })).toMatchObject({ verdict: "failed", runCount: 2 });
  });

  test("has no result if its run is interrupted", async () => {
    const play = () => Promise.resolve(runOf("passed", true));
    await expect(replay({ ...options, play })).rejects.toThrow("interrupted");
  });

  test("is inconclusive without a run if the target cannot run the plan", async () => {
    const play = () => Promise.resolve(runOf("failed"));
    const result = await replay({ ...options, plan: planOf("power-loss-all"), play });
    expect(result).toMatchObject({ verdict: "inconclusive", runCount: 0 });
    expect(result.reason).toContain("`power`");
  });
});

describe("the page about clients", () => {
  function pageOf(variant: Result["variant"], replays: Partial<Failure>): string {
    const plan = planOf("lost-ack");
    const failure = {
      point: "P",
      pointCount: 1,
      kinds: [],
      candidates: [plan],
      isShrunk: true,
      plan,
      ...replays,
    };
    const result: Result = {
      client: "sarama",
      role: "producer",
      variant,
      version: "1.0.0",
      settings: [],
      guarantee: [],
      date: "2026-01-01",
      seconds: 600,
      jobs: 1,
      end: "budget",
      points: {
        survived: 5,
        failed: 1,
        known: 0,
        inconclusive: 0,
        "not-reached": 1,
        untried: 3,
      },
      failures: [failure],
    };
    return clientsPage([result], { sarama: { "producer: P": { url: "https://example.com/1" } } });
  }

  test("is what the results generate (npm run study:clients -- page)", () => {
    expect(readFileSync(CLIENTS_PAGE, "utf8")).toBe(currentClientsPage());
  });

  test("has the number of tried points, and a failure's plan and public report", () => {
    const page = pageOf("safest", { holdfast: LOST });
    for (const text of ["| 7 of 10 | 5 |", '{"scenario":"lost-ack"}', "https://example.com/1"])
      expect(page).toContain(text);
  });

  test.each([
    ["safest", undefined, "### Bugs"],
    ["defaults", LOST, "### Bugs"],
    ["defaults", PASSED, "### Unsafe defaults"],
    ["defaults", undefined, "### Failures with the defaults"],
  ] as const)("classifies a failure with the %s settings (%#)", (variant, safest, heading) => {
    expect(pageOf(variant, { holdfast: LOST, ...(safest && { safest }) })).toContain(heading);
  });

  test("does not list a failure that the truth does not confirm", () => {
    const page = pageOf("safest", { holdfast: { ...LOST, confirmed: [] } });
    expect(page).toContain("not listed: 1.");
    expect(page).not.toContain("###");
  });

  test.each([
    [LOST, "**reproduced**"],
    [{ ...LOST, confirmed: ["stalled"] }, "**not reproduced**"],
    [PASSED, "**not reproduced**"],
    [NOT_RUN, "not run. No power."],
  ] as const)(
    "claims a reproduction on Apache Kafka only for the same harm (%#)",
    (kafka, text) => {
      expect(pageOf("safest", { holdfast: LOST, kafka })).toContain(`On Apache Kafka: ${text}`);
    },
  );
});

describe("the page about replays", () => {
  test("is what the results generate (npm run study:replays -- page)", () => {
    expect(readFileSync(REPLAYS_PAGE, "utf8")).toBe(currentReplaysPage());
  });

  test("every pitfall has a plan, and Holdfast can run every plan", () => {
    const subjects = allSubjects();
    const pitfalls = readdirSync("examples/pitfalls", { recursive: false, withFileTypes: true })
      .filter(
        (each) =>
          each.isDirectory() &&
          readdirSync(`examples/pitfalls/${each.name}`).some((file) => file.startsWith("broken.")),
      )
      .map(({ name }) => name);
    expect(subjects.map(({ name }) => name)).toEqual(expect.arrayContaining(pitfalls));
    expect(subjects.filter(({ plan }) => obstacleOf(plan, "holdfast") !== null)).toEqual([]);
  });

  test("compares only the plans that have run on both targets", () => {
    const row = { name: "a", group: "pitfall", link: "a", holdfast: LOST } as const;
    const page = replaysPage([row, ...[LOST, PASSED, NOT_RUN].map((kafka) => ({ ...row, kafka }))]);
    for (const text of ["cannot run 1.", "1 of 2 (50 %)", "| **No** | Not explained yet. |"])
      expect(page).toContain(text);
  });
});

describe("the page about what Holdfast has found", () => {
  const pageOf = (holdfast: Replay | undefined, kafka?: Replay, extra?: Partial<Entry>): string => {
    const program = { name: "a", title: "A", version: "1", config: "Safe." } as Program;
    const texts = { id: "b", title: "It loses", seen: "Loss.", cause: "A typo." };
    const plan = planOf("lost-ack");
    const bug: Entry = { ...texts, class: "bug", foundBy: "run", plan, program, holdfast, kafka };
    const run: Partial<Run> = {
      program,
      outcome: "found",
      errors: ["missing dual-write"],
      commit: "c",
    };
    return foundPage([run as Run], [{ ...bug, ...extra }]);
  };

  test.each([
    [{ error: "missing dual-write" }, 1],
    [{ error: "missing ids-not-visible" }, 0],
    [{}, 0],
  ])("credits the default run only with a bug whose error it had (%j)", (extra, count) => {
    expect(pageOf(LOST, LOST, extra)).toContain(`found ${count} of these 1 bugs unaided`);
  });

  test("is what the results generate (npm run study:programs -- page)", () => {
    expect(readFileSync(FOUND_PAGE, "utf8")).toBe(currentFoundPage());
  });

  test.each([undefined, PASSED, { ...LOST, confirmed: [] }])(
    "has no report of a bug whose replay did no harm (%#)",
    (holdfast) => {
      expect(pageOf(holdfast)).toContain("## Seen, but not confirmed");
      expect(pageOf(holdfast)).not.toContain("###");
    },
  );

  test.each([
    [LOST, "| Reproduced |"],
    [{ ...LOST, confirmed: ["stalled"] }, "| Not reproduced |"],
    [PASSED, "| Not reproduced |"],
    [NOT_RUN, "| Not run |"],
  ] as const)(
    "claims a reproduction on Apache Kafka only for the same harm (%#)",
    (kafka, cell) => {
      expect(pageOf(LOST, kafka)).toContain(cell);
    },
  );
});
