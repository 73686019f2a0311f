// Rule `stated-scope`: a pass says in one line what the faults hit and what they did not.
import { parseAddress } from "../../base/address.ts";
import type { DependencyScope } from "../checks/dependency-use.ts";
import { isOnApplication } from "../checks/evidence/cluster-history.ts";
import type { FaultEvent } from "../checks/types.ts";
import { SCHEMA_REGISTRY } from "../faults/dependency.ts";
import { isDependencyFault } from "../faults/plan.ts";
import { IRREGULAR_INPUT_SCENARIOS } from "../faults/scenarios/irregular-input.ts";
import { SCENARIOS } from "../faults/scenarios/table.ts";
import { passLimitsOf } from "./target.ts";
import { countOf, formatList, list } from "./text.ts";
import type { AuditReport, Breakage } from "./types.ts";

/** The default ports of SQL Server, Oracle, MySQL, PostgreSQL, Redis, Cassandra, Elasticsearch and MongoDB. */
const DATABASE_PORTS = new Set([1433, 1521, 3306, 5432, 6379, 9042, 9200, 27_017]);
const NO_DEPENDENCIES: DependencyScope = { broken: [], spared: [], unused: [], undescribed: [] };

/** The advice for a pass that covers only the brokers. */
export function wideningOf(command: "run" | "explore"): string {
  return `To check end to end, give holdfast ${command} the application's input with --feed or --accepted, and its output with --expect.`;
}

/**
 * Returns the lines that limit a pass. The first is such as "Faults hit: Kafka and the process. No faults on: the
 * database at :5432 (add --dependency)."
 */
export function describeScope(report: AuditReport): string[] {
  const { skipped = [], untested = [], sparedProcesses = [] } = report.coverage ?? {};
  return [
    describeBroken(report) +
      (skipped.length > 0 ? ` Left out with --skip: ${skipped.join(", ")}.` : ""),
    untested.length > 0 &&
      `${countOf(untested.length, "scenario")} had nothing to test: ${formatList(untested)}.`,
    sparedProcesses.length > 0 && `No fault stopped or killed ${formatList(sparedProcesses)}.`,
    ...passLimitsOf(report.target),
    report.scope === "brokers" && wideningOf("run"),
  ].filter((line) => line !== false);
}

function describeBroken(report: AuditReport): string {
  const { coverage } = report;
  return coverage?.hit.length === 0 && coverage.skipped.length === 0
    ? "No fault was asked for."
    : describeBreakage(breakageOf(report));
}

export function breakageOf({
  timeline: { faults },
  coverage,
  dependencies = NO_DEPENDENCIES,
}: AuditReport): Breakage {
  const hasHitInput = [...Object.entries(SCENARIOS), ...IRREGULAR_INPUT_SCENARIOS].some(
    ([name, { isOnInput }]) => isOnInput === true && coverage?.hit.includes(name) === true,
  );
  return {
    kafka: faults.some(isOnKafka),
    process: faults.some(isOnApplication),
    ...(hasHitInput && { input: true }),
    dependencies,
  };
}

/** Returns what several runs have broken together. */
export function mergeBreakages(all: readonly Breakage[]): Breakage {
  return {
    kafka: all.some(({ kafka }) => kafka),
    process: all.some(({ process }) => process),
    ...(all.some(({ input }) => input) && { input: true }),
    dependencies: mergeDependencies(all.map(({ dependencies }) => dependencies)),
  };
}

export function mergeDependencies(all: readonly DependencyScope[]): DependencyScope {
  const namesOf = (key: keyof DependencyScope, except: readonly string[] = []): string[] =>
    [...new Set(all.flatMap((each) => each[key]))].filter((name) => !except.includes(name));
  const broken = namesOf("broken");
  const spared = namesOf("spared", broken);
  const unused = namesOf("unused", [...broken, ...spared]);
  return { broken, spared, unused, undescribed: namesOf("undescribed") };
}

export function describeBreakage({ kafka, process, input, dependencies }: Breakage): string {
  const broken: string[] = [];
  const spared: string[] = [];
  (kafka ? broken : spared).push("Kafka");
  (process ? broken : spared).push("the process");
  if (input === true) broken.push("the input");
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
