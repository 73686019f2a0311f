// Sentences about the target of a run or of an exploration, which all formats share.
import type { AuditReport } from "../model/types.ts";
import { type Capability, TARGET_CAPABILITIES } from "../../../faults/model/faults.ts";
import type { TargetLimit } from "../../../faults/target-limits.ts";
import type { TargetInfo } from "../../../faults/model/fault-target.ts";
import type { Reproduction, RunDetails } from "../model/reporter.ts";
import { traitsOf } from "../../../timeline/target-traits.ts";

/** The end of the sentence "Holdfast cannot ... there". */
const LIMITS: Readonly<Record<Capability, string>> = {
  requests: "fail requests",
  processes: "stop or start brokers",
  power: "discard a broker's unsynced writes",
  network: "block traffic between brokers",
  disks: "fail a broker's disk",
  clocks: "skew a broker's clock",
  admin: "change leaders, groups, transactions or topics",
  internals: "make a broker forget its clients",
  application: "control the application",
};

/** Returns the commands that repeat a run or a failure, each after its label. */
export function labeledReplaysOf({
  replay,
  replayOnKafka,
}: Pick<RunDetails, "replay" | "replayOnKafka"> = {}): (readonly [string, string])[] {
  return Object.entries({ Replay: replay, "Confirm on Apache Kafka": replayOnKafka }).flatMap(
    ([label, command]) => (command === undefined ? [] : [[label, command] as const]),
  );
}

/** For example "on Holdfast, profile durable" or "on Apache Kafka 4.3.1". Only Holdfast has profiles. */
export function describeTarget({ target, profile }: AuditReport): string {
  return `on ${target.name}${traitsOf(target).hasProfiles ? `, profile ${profile}` : ""}`;
}

/** Returns the sentence that limits a pass to the faults of its target, or none if that can do all. */
export function passLimitsOf({ kind, name }: TargetInfo): string[] {
  if (TARGET_CAPABILITIES[kind].includes("power")) return [];
  return [
    `This pass covers the faults that are possible on ${name}: no power loss, disk fault or expiry of a broker's state.`,
  ];
}

/** Names the faults that a target cannot do, and the reason. */
export function describeLimit(target: TargetInfo, { names, missing }: TargetLimit): string {
  const limits = missing.map((each) => LIMITS[each]).join(", nor ");
  return `${names.join(", ")} cannot be played on ${target.name}, because Holdfast cannot ${limits} there.`;
}

/** The warning about the options of a saved run that the target of its replay does not have. */
export function describeDroppedOptions(target: TargetInfo, names: readonly string[]): string {
  return `These saved options do not apply to ${target.name}, and were left out: ${names.join(", ")}.`;
}

/** The heading of the list of scenarios that a target cannot do. */
export function unsupportedHeadingOf({ name }: TargetInfo): string {
  return `Scenarios that cannot be played on ${name}`;
}

/** Says whether a replay has failed in the same way as its saved run. */
export function describeReproduction(
  { savedKinds, reproducedKinds }: Reproduction,
  { target, verdict }: Pick<AuditReport, "target" | "verdict">,
): string {
  if (reproducedKinds.length > 0) {
    const others = savedKinds.filter((kind) => !reproducedKinds.includes(kind));
    const rest = others.length === 0 ? "" : ` Not found again: ${others.join(", ")}.`;
    return `The saved run's failure (${reproducedKinds.join(", ")}) was reproduced on ${target.name}.${rest}`;
  }
  const outcome = {
    passed: "has passed",
    failed: "has failed in another way",
    inconclusive: "is inconclusive, so it does not rule that failure out",
  }[verdict];
  return `The saved run's failure (${savedKinds.join(", ")}) was not reproduced: the replay on ${target.name} ${outcome}.`;
}
