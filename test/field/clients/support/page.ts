// Generates docs/studies/clients.md from the results.
import { join } from "node:path";
import {
  describeReplay,
  hasSameHarm,
  planTextOf,
  type Replay,
  showsHarm,
} from "../../support/replay.ts";
import { markdownTable, readJson } from "../../support/study.ts";
import { type Failure, readResult, type Result } from "./results.ts";
import { CLIENTS, STUDY_FOLDER, subjectsOf } from "./subjects.ts";

export const CLIENTS_PAGE = join(STUDY_FOLDER, "../../../docs/studies/clients.md");

/** The content of reports.json: by client, and then by `ROLE: POINT`. */
export type Reports = Readonly<
  Record<string, Readonly<Record<string, { url?: string; note?: string }>>>
>;

const HEADINGS = {
  bug: "Bugs: failures with the safest settings",
  "unsafe-default": "Unsafe defaults: failures that the safest settings prevent",
  unclassified: "Failures with the defaults, without a verdict for the safest settings",
} as const;

const INTRODUCTION = `# Kafka clients under faults

[\`holdfast explore\`](../testing/explore.md) ran a small producer and a small consumer of each client, with the safest settings that
the client documents and with its defaults. A producer accepts a record only when the client has confirmed the write. A program that
exits after an error is started again.

- A failure is listed only if its [plan](../testing/plans.md) failed again in a run of its own, and the *truth* of that run (kcat and the
  program's output) showed the harm. The plan was then played on Apache Kafka, with the same check. There, the proxy injects a plan's errors.
- An exploration that ends at its budget leaves points untried. Settings are known to survive only the points that are counted.
- A "bug" is any failure with the safest settings. Its cause can also be a limit that the client documents.
- The consumers were checked for at-least-once delivery, which allows aborted records. Bugs that we know from other tests or from public
  reports are marked "reported". That list is not complete.

This page is generated from \`test/field/clients/results\` by \`npm run study:clients -- page\`. To repeat the study, delete those
results and run \`npm run study:clients\`.`;

/** Returns the page for the committed results. */
export function currentClientsPage(): string {
  const subjects = Object.keys(CLIENTS).flatMap((client) => subjectsOf(client));
  const results = subjects.flatMap((subject) => readResult(subject) ?? []);
  return clientsPage(results, readJson(join(STUDY_FOLDER, "reports.json")) as Reports);
}

export function clientsPage(results: readonly Result[], reports: Reports): string {
  const sections = Object.entries(CLIENTS).flatMap(([client, { title, reportedBugs }]) => {
    const own = results.filter((each) => each.client === client);
    if (own.length === 0) return [`## ${title}`, "This client has not been explored yet."];
    const versions = [...new Set(own.map(({ version }) => version))].join(" and ");
    return [
      `## ${title} ${versions}`,
      ...overviewOf(own),
      ...failuresOf(own, reports[client] ?? {}),
      ...reportedBugs.flatMap((bug) => [`### Reported bug: ${bug.title}`, bug.details]),
    ];
  });
  return `${[INTRODUCTION, summaryOf(results), ...sections].join("\n\n")}\n`;
}

function summaryOf(results: readonly Result[]): string {
  const rows = Object.entries(CLIENTS).flatMap(([client, { title, reportedBugs }]) => {
    const own = results.filter((each) => each.client === client);
    const titlesOf = (kind: keyof typeof HEADINGS): string[] =>
      distinctFailuresOf(own)
        .filter((each) => each.kind === kind)
        .map(({ result, failure }) => titleOf(result, failure));
    const bugs = [...titlesOf("bug"), ...reportedBugs.map((bug) => `${bug.title} (reported)`)];
    const cells = [bugs, titlesOf("unsafe-default")].map((each) => each.join("; ") || "None found");
    return own.length === 0 ? [] : [[title, ...cells]];
  });
  return markdownTable(["Client", "Bugs", "Unsafe defaults"], rows);
}

function overviewOf(results: readonly Result[]): string[] {
  const rows = results.map((result) => {
    const { points, end } = result;
    const total = Object.values(points).reduce((sum, count) => sum + count, 0);
    const tried =
      end === "failed-without-faults"
        ? "None: it fails without faults"
        : `${total - points.untried} of ${total}`;
    const counts = [points.survived, points.failed, points.inconclusive, points["not-reached"]];
    const guarantee = result.guarantee.join(", ");
    return [
      result.role,
      settingsTextOf(result),
      guarantee,
      `${result.seconds} s`,
      tried,
      ...counts.map(String),
    ];
  });
  const head = [
    "Role",
    "Settings",
    "Guarantee",
    "Time",
    "Points tried",
    "Survived",
    "Failed",
    "Inconclusive",
    "Not reached",
  ];
  const usages = [...new Set(results.map(({ role }) => role))].map((role) => {
    const { usage, documentation } = CLIENTS[results[0]!.client]![role];
    return `- The ${role} ([documentation](${documentation})): ${usage}`;
  });
  const dates = [...new Set(results.map(({ date }) => date))].join(" and ");
  return [`Explored on ${dates}.`, markdownTable(head, rows), usages.join("\n")];
}

function settingsTextOf({ client, role, variant, settings }: Result): string {
  if (variant === "defaults") return "Defaults";
  const label = CLIENTS[client]![role].isSafestDefault ? "Safest, and the defaults" : "Safest";
  return `${label}: ${settings.map((each) => `\`${each}\``).join(", ")}`;
}

/** Classifies the failures of a client. A bug that both of a role's explorations have found is listed once. */
function distinctFailuresOf(results: readonly Result[]) {
  const all = results.flatMap((result) =>
    result.failures.map((failure) => ({ result, failure, kind: classify(result, failure) })),
  );
  const keys = all.map(({ result, failure, kind }) => `${kind} ${result.role} ${failure.point}`);
  return all.filter(({ kind }, index) => kind !== "bug" || keys.indexOf(keys[index]!) === index);
}

function failuresOf(results: readonly Result[], reports: Reports[string]): string[] {
  const all = distinctFailuresOf(results);
  const sections = Object.entries(HEADINGS).flatMap(([kind, heading]) => {
    const entries = all
      .filter((each) => each.kind === kind)
      .map(({ result, failure }) => entryOf(result, failure, reports));
    return entries.length === 0 ? [] : [`### ${heading}`, ...entries];
  });
  const unlisted = all.filter(({ kind }) => kind === "unconfirmed").length;
  if (unlisted === 0) return sections;
  return [
    `Failures that no replay has confirmed, and that are therefore not listed: ${unlisted}.`,
    ...sections,
  ];
}

function classify(
  { variant }: Result,
  { holdfast, safest }: Failure,
): keyof typeof HEADINGS | "unconfirmed" {
  if (holdfast === undefined || !showsHarm(holdfast)) return "unconfirmed";
  if (variant === "safest" || (safest !== undefined && hasSameHarm(holdfast, safest))) return "bug";
  return safest?.verdict === "passed" ? "unsafe-default" : "unclassified";
}

function titleOf({ role }: Result, { point, holdfast }: Failure): string {
  return `${point} (${role}, ${holdfast!.confirmed!.join(" and ")})`;
}

function entryOf(result: Result, failure: Failure, reports: Reports[string]): string {
  const { role, variant } = result;
  const { point, safest } = failure;
  const holdfast = failure.holdfast!;
  const plan = failure.plan!;
  const { url, note } = reports[`${role}: ${point}`] ?? {};
  const lines = [
    `With the ${variant === "safest" ? "safest settings" : "defaults"} on Holdfast: ${describeReplay(holdfast)}`,
    safest && `With the safest settings on Holdfast: ${describeReplay(safest)}`,
    `On Apache Kafka: ${kafkaTextOf(holdfast, failure.kafka)}`,
    url && `Public report: <${url}>`,
    note,
    !failure.isShrunk && plan.steps.length > 1 && "The budget ended before the plan was shrunk.",
  ].filter((line) => typeof line === "string");
  return [
    `#### ${titleOf(result, failure)}`,
    lines.map((line) => `- ${line}`).join("\n"),
    `\`\`\`json\n${planTextOf(plan)}\n\`\`\``,
  ].join("\n\n");
}

function kafkaTextOf(holdfast: Replay, kafka: Replay | undefined): string {
  if (kafka === undefined) return "not replayed yet";
  if (hasSameHarm(holdfast, kafka)) return `**reproduced**: ${describeReplay(kafka)}`;
  return kafka.verdict === "inconclusive"
    ? describeReplay(kafka)
    : `**not reproduced**: ${describeReplay(kafka)}`;
}
