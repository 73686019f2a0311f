// Rule `stated-scope`: a pass says what the faults hit and what they did not, and its report names the longest outage.
import { parseAddress } from "../../../base/address.ts";
import type { DependencyScope } from "../../checks/applications/dependency-use.ts";
import { isOnApplication, NODE_EXITS } from "../../checks/evidence/cluster-history.ts";
import { TIMES } from "../../checks/common/times.ts";
import type { FaultEvent, Timeline } from "../../checks/results/types.ts";
import { SCHEMA_REGISTRY } from "../../../faults/model/dependency.ts";
import { isDependencyFault } from "../../../faults/model/plan.ts";
import { BUILT_IN_SCENARIOS } from "../../../faults/scenarios/built-in.ts";
import { describeAvoidedBugs } from "../advice/client-bugs.ts";
import { passLimitsOf } from "./target-text.ts";
import { countOf, formatCounts, formatList, list, withoutZeros } from "../text/grammar.ts";
import { formatSeconds } from "../text/values.ts";
import type { Report } from "../model/reporter.ts";

/** The default ports of SQL Server, Oracle, MySQL, PostgreSQL, Redis, Cassandra, Elasticsearch and MongoDB. */
const DATABASE_PORTS = new Set([1433, 1521, 3306, 5432, 6379, 9042, 9200, 27_017]);
/** The default delivery timeouts that hold in every version, the longest first. A transaction's own timeout comes earlier. */
const DELIVERY_TIMEOUTS = [
  { library: "librdkafka", name: "librdkafka", timeoutMs: TIMES.librdkafkaDeliveryTimeoutMs },
  { library: "java", name: "the Java client", timeoutMs: TIMES.deliveryTimeoutMs },
] as const;
const NO_DEPENDENCIES: DependencyScope = { broken: [], spared: [], unused: [], undescribed: [] };

/**
 * Returns the lines that limit a pass. The first is such as "Faults hit: Kafka and the process. No faults on: the
 * database at :5432 (add --dependency)."
 */
export function describeScope(report: Report): string[] {
  const { skipped = [], sparedProcesses = [] } = report.coverage ?? {};
  return [
    describeBroken(report) +
      (skipped.length > 0 ? ` Left out with --skip: ${skipped.join(", ")}.` : ""),
    ...describeDeliveryTimeout(report),
    sparedProcesses.length > 0 && `No fault stopped or killed ${formatList(sparedProcesses)}.`,
    ...describeAvoidedBugs(report),
    ...passLimitsOf(report.target),
    report.scope === "brokers" &&
      `To check end to end, give holdfast ${report.exploration ? "explore" : "run"} the application's input with --feed or --accepted, and its output with --expect.`,
  ].filter((line) => line !== false);
}

/** Returns the lines on what was played and counted that a terminal leaves to the report. */
export function describeDetails(report: Report): string[] {
  const { sinksWithoutPattern = [], outputsPerInput = [], apart = {} } = report.totals;
  const hasPassed = report.verdict === "passed";
  const others = formatCounts(withoutZeros(apart));
  return [
    ...(hasPassed ? [...describeOutages(report.timeline), ...describeUnplayed(report)] : []),
    ...describeSkippedSteps(report),
    sinksWithoutPattern.length > 0 &&
      `Counted as an output: anything with the id and the usual words in ${list(sinksWithoutPattern)}. To be stricter, set --id-at.`,
    ...outputsPerInput.map(
      ({ sink, count }) =>
        `Outputs per input in ${sink}: ${count}, as in the baseline (see --outputs-per-input).`,
    ),
    others !== "" && `Counted apart, because an application may drop them: ${others}.`,
  ].filter((line) => line !== false);
}

/** Returns a line for each reason why steps had nothing to test, with the names of those steps. */
function describeSkippedSteps({ steps = [] }: Report): string[] {
  const skipped = steps.filter(({ result }) => result === "skipped");
  const byNote = Map.groupBy(skipped, ({ note }) => note);
  return Array.from(byNote, ([note, group]) => {
    const names = new Set(group.map(({ name, aim }) => `${name} ${aim}`.trim()));
    return `${list([...names])} had ${note}`;
  });
}

/** Names the scenarios of a set for which the run had no step. */
function describeUnplayed({ coverage, steps = [] }: Report): string[] {
  const skipped = new Set(steps.flatMap(({ name, result }) => (result === "skipped" ? name : [])));
  const names = coverage?.untested.filter((name) => !skipped.has(name)) ?? [];
  if (names.length === 0) return [];
  return [
    `${countOf(names.length, "scenario")} had nothing to test: ${formatList(names)}. The application has no matching traffic or topic config.`,
  ];
}

/** Such as "Longest outage: 3.0 s of Kafka, 9.2 s of one broker and 5.0 s of a dependency." */
function describeOutages(timeline: Timeline): string[] {
  const { faults, nodeIds, endMs } = timeline;
  const exits = faults.filter(({ kind }) => NODE_EXITS.has(kind));
  const overlapMs = (...all: FaultEvent[]): number =>
    Math.min(...all.map((each) => each.endMs ?? endMs)) -
    Math.max(...all.map((each) => each.startMs));
  // Each node has a fault of its own. Only neighbors are compared, because the list may span trials that ran side by side.
  const ofAllNodes = exits
    .map((_, index) => exits.slice(index, index + nodeIds.length))
    .filter((group) => nodeIds.every((id) => group.some((each) => each.nodeIds.includes(id))));
  const outages = Object.entries({
    Kafka: ofAllNodes.map((group) => overlapMs(...group)),
    "one broker": nodeIds.length > 1 ? exits.map((each) => overlapMs(each)) : [],
    "writes to a topic": [writeOutageMsOf(timeline)],
    "a dependency": faults.flatMap((each) =>
      each.kind === "dependency-down" ? overlapMs(each) : [],
    ),
  }).flatMap(([subject, durationsMs]) => {
    const maxMs = Math.max(0, ...durationsMs);
    return maxMs > 0 ? `${formatSeconds(maxMs)} of ${subject}` : [];
  });
  return outages.length === 0 ? [] : [`Longest outage: ${list(outages)}.`];
}

/** Returns the longest time for which the writes to a topic have failed, or 0. */
function writeOutageMsOf({ faults, endMs }: Timeline): number {
  const outages = faults.filter(
    ({ kind, scenario }) => kind === "error" && scenario === "write-outage",
  );
  return Math.max(0, ...outages.map((each) => (each.endMs ?? endMs) - each.startMs));
}

/** A client hides a shorter outage by its retries, so the application's handling of a failed write has not been tested. */
function describeDeliveryTimeout({ timeline, clients = [] }: Report): string[] {
  const outageMs = writeOutageMsOf(timeline);
  const known = DELIVERY_TIMEOUTS.find(({ library }) =>
    clients.some((each) => each.library === library && each.role === "producer"),
  );
  if (known === undefined || outageMs === 0 || outageMs > known.timeoutMs) return [];
  const seconds = known.timeoutMs / 1000;
  const longerSeconds = (known.timeoutMs + TIMES.retryMarginMs) / 1000;
  return [
    `By default, ${known.name} retries a write for ${seconds} s. To outlast that, pass --outage ${longerSeconds}s.`,
  ];
}

function describeBroken({
  timeline: { faults },
  coverage,
  dependencies = NO_DEPENDENCIES,
  run,
}: Report): string {
  const chosen = coverage && [...coverage.hit, ...coverage.skipped, ...coverage.untested];
  if (chosen?.length === 0 && run?.shard === undefined) return "No fault was asked for.";
  const hasHitInput = [...BUILT_IN_SCENARIOS].some(
    ([name, { isOnInput }]) => isOnInput === true && coverage?.hit.includes(name) === true,
  );
  const broken: string[] = [];
  const spared: string[] = [];
  (faults.some(isOnKafka) ? broken : spared).push("Kafka");
  (faults.some(isOnApplication) ? broken : spared).push("the process");
  if (hasHitInput) broken.push("the input");
  broken.push(...dependencies.broken);
  spared.push(...sparedServersOf(dependencies));
  if (broken.length === 0) return "No fault was injected.";
  return `Faults hit: ${list(broken)}.${spared.length === 0 ? "" : ` No faults on: ${list(spared)}.`}`;
}

function sparedServersOf({ broken, spared, unused, undescribed }: DependencyScope): string[] {
  const servers = [...spared, ...unused.map((name) => `${name} (never called)`)];
  if (undescribed.length > 0)
    servers.push(`${formatList(undescribed.map(describeServer))} (add --dependency)`);
  // A run does not see every connection, so an application without known servers may have some.
  const hasOthers = [...servers, ...broken].some((name) => name !== SCHEMA_REGISTRY);
  return hasOthers ? servers : [...servers, "other services, such as a database"];
}

/** Such as "the database at :5432" or "the server at 10.0.0.5:8080". */
function describeServer(address: string): string {
  const isDatabase = DATABASE_PORTS.has(parseAddress(address)?.port ?? 0);
  const shortened = address.replace(/^(127\.0\.0\.1|\[::1\])(?=:)/, "");
  return `the ${isDatabase ? "database" : "server"} at ${shortened}`;
}

/** A request that a scenario fails only to prepare the end of the process does not count. */
function isOnKafka(
  { kind, scenario }: FaultEvent,
  _index: number,
  faults: readonly FaultEvent[],
): boolean {
  return (
    !isOnApplication({ kind }) &&
    !isDependencyFault({ kind }) &&
    (scenario === null ||
      !faults.some((each) => each.scenario === scenario && isOnApplication(each)))
  );
}
