import { readFileSync, writeFileSync } from "node:fs";
import { expect, test } from "vitest";
import { type ApplicationEvent, EVENTS } from "../../../src/faults/events.ts";
import type { Situation } from "../../../src/faults/model/types.ts";
import { BUILT_IN_SCENARIOS } from "../../../src/faults/scenarios/built-in.ts";
import { selectScenarios } from "../../../src/faults/selection.ts";
import { COMMAND } from "./situation.ts";

const PAGE = "docs/testing/scenarios.md";
const GENERATED_TABLES =
  /(?<=events\.test\.ts, with UPDATE=1\. -->\n)[^]*?(?=<!-- End of the generated)/;
const ALL = Object.values(EVENTS).flatMap(({ events }) => events);

/** One instance of a service that reads a topic, writes another, and has dependencies. */
const SERVICE: Situation = {
  ...COMMAND,
  isService: true,
  survivesKill: true,
  hasFeed: true,
  canVaryInput: true,
  hasTopicFeed: true,
  sink: "topic",
  sinkTopics: ["invoices"],
  hasDependencies: true,
};
const DEFAULT_STEPS = selectScenarios(["default"], BUILT_IN_SCENARIOS, SERVICE).map(
  ({ name }) => name,
);

test("each event has its own id, and no more names than its area has clients", () => {
  expect(new Set(ALL.map(({ id }) => id)).size).toBe(ALL.length);
  const tooMany = Object.values(EVENTS).flatMap(({ clients, events }) =>
    events.filter(({ names }) => clients.length > 0 && names.length > clients.length),
  );
  expect(tooMany).toEqual([]);
});

test("each step of an event is a default step for a service with one instance", () => {
  const steps = ALL.flatMap((event) => ("steps" in event ? event.steps : []));
  expect(steps.filter((name) => !DEFAULT_STEPS.includes(name))).toEqual([]);
});

test("each other step of an event exists, and is no default step", () => {
  const steps = ALL.flatMap((event) => ("steps" in event ? [] : (event.otherSteps ?? [])));
  expect(steps.filter((name) => !BUILT_IN_SCENARIOS.has(name))).toEqual([]);
  expect(steps.filter((name) => DEFAULT_STEPS.includes(name))).toEqual([]);
});

test("scenarios.md lists each event (UPDATE=1 rewrites the tables)", () => {
  const tables = Object.entries(EVENTS).map(([area, { clients, events }]) => {
    const rows = events.map(
      (event) => `| ${event.description} | ${namesOf(event, clients)} | ${causeOf(event)} |\n`,
    );
    return `\n| ${area} | Your code sees | Default step |\n| --- | --- | --- |\n${rows.join("")}`;
  });
  const page = readFileSync(PAGE, "utf8").replace(GENERATED_TABLES, () => `${tables.join("")}\n`);
  if (process.env["UPDATE"] === "1") writeFileSync(PAGE, page);
  expect(GENERATED_TABLES.test(page), "the page has the markers").toBe(true);
  expect(readFileSync(PAGE, "utf8")).toBe(page);
});

/** Returns each name once, with the clients that use it. */
function namesOf({ names }: ApplicationEvent, clients: readonly string[]): string {
  const distinct = [...new Set(names)].filter((name) => name !== "");
  return distinct
    .map((name) => {
      const users = clients.filter((_, index) => names[index] === name);
      return users.length > 0 ? `${code(name)} (${users.join(", ")})` : code(name);
    })
    .join(", ");
}

function causeOf(event: ApplicationEvent): string {
  if ("steps" in event) {
    const steps = event.steps.map(code).join(", ");
    return event.condition === undefined ? steps : `${steps}, if ${event.condition}`;
  }
  const advice = event.otherSteps ? ` Add ${event.otherSteps.map(code).join(" or ")}.` : "";
  return `**None.** ${event.reason}${advice}`;
}

function code(text: string): string {
  return `\`${text}\``;
}
