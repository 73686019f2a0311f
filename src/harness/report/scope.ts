// Rule `stated-scope`: a pass says in one line what was broken and what was not.
import type { FaultEvent } from "../checks/types.ts";
import { passLimitsOf } from "./target.ts";
import { list } from "./text.ts";
import type { AuditReport } from "./types.ts";
import { traitsOf } from "../timeline/target-traits.ts";

/** The advice for a pass that covers only the brokers. */
export function wideningOf(command: "run" | "explore"): string {
  return `To check end to end, give holdfast ${command} the application's input with --feed or --accepted, and its output with --expect.`;
}

/** Returns the line that limits a pass, such as "Broken: Kafka and the process. Not broken: other services, such as a database." */
export function describeScope(report: AuditReport): string {
  const { skipped = [], untested = [] } = report.coverage ?? {};
  return [
    describeBroken(report),
    skipped.length > 0 && `Left out with --skip: ${skipped.join(", ")}.`,
    untested.length > 0 && `Nothing to test: ${untested.join(", ")}.`,
    ...passLimitsOf(report.target),
    report.scope === "brokers" && wideningOf("run"),
  ]
    .filter((sentence) => sentence !== false)
    .join(" ");
}

function describeBroken({ coverage, timeline: { faults }, target }: AuditReport): string {
  if (coverage?.hit.length === 0 && coverage.skipped.length === 0)
    return "Nothing was broken: no fault was asked for.";
  if (faults.length === 0) return "Nothing was broken: no fault was injected.";
  const kafka = traitsOf(target).isShared ? "the requests to Kafka" : "Kafka";
  const broken: string[] = [];
  const spared: string[] = [];
  (faults.some(isOnKafka) ? broken : spared).push(kafka);
  (faults.some(({ kind }) => isOnProcess(kind)) ? broken : spared).push("the process");
  return `Broken: ${list(broken)}. Not broken: ${list([...spared, "other services, such as a database"])}.`;
}

/** A request that a scenario fails only to prepare the end of the process does not count. */
function isOnKafka(
  { kind, scenario }: FaultEvent,
  _index: number,
  faults: readonly FaultEvent[],
): boolean {
  return (
    !isOnProcess(kind) &&
    (scenario === null ||
      !faults.some((each) => each.scenario === scenario && isOnProcess(each.kind)))
  );
}

function isOnProcess(kind: FaultEvent["kind"]): boolean {
  return kind.startsWith("application-");
}
