// The study "Kafka clients under faults". README.md describes the stages.
import { writeFileSync } from "node:fs";
import { parseArgs } from "node:util";
import {
  budgetOption,
  checkWords,
  chosenOf,
  countOption,
  Study,
  targetsOption,
} from "../support/study.ts";
import { CLIENTS_PAGE, currentClientsPage } from "./support/page.ts";
import { check, confirm, explore } from "./support/stages.ts";
import { CLIENTS, installClient, nameOf, type Subject, subjectsOf } from "./support/subjects.ts";

const STAGES = ["check", "explore", "confirm", "page"];

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    budget: { type: "string", default: "10m" },
    jobs: { type: "string", default: "1" },
    target: { type: "string" },
    runs: { type: "string", default: "2" },
    out: { type: "string", default: "test-results/clients" },
  },
});
checkWords(positionals, "client", [...STAGES, ...Object.keys(CLIENTS)]);

const stages = chosenOf(positionals, STAGES) ?? ["explore", "confirm", "page"];
const clients = chosenOf(positionals, Object.keys(CLIENTS)) ?? Object.keys(CLIENTS);
const budgetMs = budgetOption(values.budget);
const jobs = countOption("jobs", values.jobs);
const replays = {
  targets: targetsOption(values.target),
  maxRuns: countOption("runs", values.runs),
};
const study = new Study(values.out);

if (stages.some((stage) => stage !== "page"))
  for (const client of clients) await installClient(study, client);
if (stages.includes("check")) await forEachSubject((subject) => check(study, subject));
if (stages.includes("explore"))
  for (const client of clients) await study.attempt(client, () => exploreClient(client));
if (stages.includes("confirm")) await forEachSubject((subject) => confirm(study, subject, replays));
if (stages.includes("page")) writeFileSync(CLIENTS_PAGE, currentClientsPage());

/** An exploration mostly waits for timeouts, so those of one client run side by side. */
async function exploreClient(client: string): Promise<void> {
  const subjects = subjectsOf(client);
  const explorations = subjects.map((subject) => {
    const share = CLIENTS[client]![subject.role].isSafestDefault ? 2 : 1;
    return study.attempt(nameOf(subject), () =>
      explore(study, subject, { budgetMs, jobs: share * jobs }),
    );
  });
  await Promise.all(explorations);
}

async function forEachSubject(task: (subject: Subject) => Promise<void>): Promise<void> {
  for (const subject of clients.flatMap((client) => subjectsOf(client)))
    await study.attempt(nameOf(subject), () => task(subject));
}
