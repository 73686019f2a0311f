import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { dashboardExpressions } from "../../../support/dashboard.ts";

// test/e2e/monitoring runs these files in a real Prometheus, but only in the nightly tier.

const read = (path: string) => readFileSync(path, "utf8");
const ALERTS = read("config/monitoring/alerts.yml");

test.each([
  ["alert rules", ALERTS],
  ["dashboard's expressions", dashboardExpressions().join("\n")],
])("the %s use only metrics of the reference", (_name, text) => {
  const reference = read("docs/reference/metrics.md");
  const names = text.match(/\b(kafka|holdfast)_\w+/g)!;
  expect(names.filter((name) => !reference.includes(`| \`${name}\` |`))).toEqual([]);
});

test.each(["docs/broker/monitoring.md", "test/e2e/monitoring/alerts.test.yml"])(
  "%s covers every alert",
  (path) => {
    const namesIn = (text: string) => new Set(text.match(/\bHoldfast[A-Z]\w+/g));
    expect(namesIn(read(path))).toEqual(namesIn(ALERTS));
  },
);
