// The text that each cluster command prints without --json.
import { coordinatorKeyOf, describeCoordinator } from "../../kit/control/api/coordinator-key.ts";
import { isObject } from "../../audit/codecs/codec.ts";
import type {
  AffectedNodes,
  InputOf,
  OperationName,
  OutputOf,
} from "../../kit/control/api/operations.ts";
import type { FaultInfo, PartitionStatus } from "../../kit/control/api/types.ts";
import { printable } from "../../audit/report/text/printable.ts";
import { sections, table } from "../common/table.ts";
import { faultsTable, linksTable, requestsTable, statusText } from "./tables.ts";

type Formatters = {
  readonly [Name in OperationName]?: (output: OutputOf<Name>, input: InputOf<Name>) => string;
};

/** An operation that has no entry here is printed by `defaultText`. */
const FORMATTERS: Formatters = {
  close: () => "The cluster has stopped",
  status: statusText,
  waitUntilHealthy: () => "The cluster is healthy",
  logs: ({ text }) => text.trimEnd(),
  kill: statesText,
  powerOff: statesText,
  pause: statesText,
  resume: statesText,
  stop: statesText,
  start: statesText,
  restart: statesText,
  wipeDisk: (output) => nodesText(output, ({ state }) => `${state}, disk wiped`),
  skewClock: (output, { ms }) =>
    nodesText(
      output,
      ({ state }) => `${state}, clock ${Math.abs(ms)} ms ${ms < 0 ? "behind" : "ahead"}`,
    ),
  advertise: (output) => nodesText(output, ({ advertisedAddress }) => advertisedAddress ?? "-"),
  partitionNetwork: linksText,
  isolate: linksText,
  degrade: linksText,
  heal: linksText,
  injectRequestFault: faultText,
  injectDiskFault: faultText,
  faults: ({ faults }) => faultsTable(faults) || "No faults are injected",
  fault: faultText,
  waitForHit: faultText,
  removeFault: ({ id, hits }) => `Removed fault ${id}; hits: ${hits}`,
  requests: ({ requests }) => requestsTable(requests) || "No requests match",
  scenario: stepsText,
  startScenario: ({ id }, { name }) => `Scenario ${id} (${name}) waits for a request`,
  waitForScenario: stepsText,
  cancelScenarios: () => "No scenario is running",
  createTopic: (_output, { topic }) => `Created topic ${topic}`,
  // One line of JSON for each record: a table could not show line breaks, or tell null from a string.
  readTopic: ({ records }) => records.map((record) => JSON.stringify(record)).join("\n"),
  readIds: (page) => JSON.stringify(page),
  readGroups: ({ groups }) => groups.map((group) => JSON.stringify(group)).join("\n"),
  beginTraffic: (beginning) => JSON.stringify(beginning),
  recordTraffic: (_output, { topic }) => `Recorded the traffic to topic ${topic}`,
  auditTraffic: (report) => JSON.stringify(report),
  keepDown: (outage) => JSON.stringify(outage),
  waitForDisconnect: (state) => JSON.stringify(state),
  diagnoseWrites: ({ sentences, oldLeaders }) =>
    [
      ...sentences.map(printable),
      ...oldLeaders.map((id) => `The last write went to an old leader, node ${id}.`),
    ].join("\n"),
  diagnoseFetches: ({ sentences }) => sentences.map(printable).join("\n"),
  waitForIsr: partitionText,
  waitForLeaderChange: partitionText,
  moveLeader: ({ id }, { topic, partition }) => `node ${id}: leader of ${topic}/${partition}`,
  moveCoordinator: ({ id }, input) =>
    `node ${id}: ${describeCoordinator(coordinatorKeyOf("moveCoordinator", input))}`,
  rebalance: (_output, { group }) => `Triggered a rebalance of group ${group}`,
  changeAddress: (output) => nodesText(output, ({ address }) => address ?? "-"),
  addPartitions: ({ partitionCount }, { topic }) =>
    `Topic ${topic} has ${partitionCount} partitions`,
  configureTopic: (_output, { topic }) => `Changed the configs of topic ${topic}`,
  configureGroup: (_output, { group }) => `Changed the configs of group ${group}`,
  reassign: (_output, { topic, partition, replicas }) =>
    `${topic}/${partition}: replicas ${replicas.join()}`,
  electUnclean: ({ id }, { topic, partition }) => `node ${id}: leader of ${topic}/${partition}`,
  expireSessions: ({ count }) => `Sessions expired: ${count}`,
  rotateCertificate: (output, { to = "valid" }) => nodesText(output, () => `${to} certificate`),
  grantAcl: (_output, { user }) => `Added the ACL for user ${user}`,
  revokeAcl: (_output, { user }) => `Removed the ACL for user ${user}`,
};

function stepsText({ steps }: OutputOf<"scenario">): string {
  return steps.map(printable).join("\n") || "The scenario was cancelled; nothing was injected";
}

/** Formats an operation's output. */
export function textOf<Name extends OperationName>(
  name: Name,
  output: OutputOf<Name>,
  input: InputOf<Name>,
): string {
  const format: Formatters[Name] = FORMATTERS[name];
  return format === undefined ? defaultText(output) : format(output, input);
}

/** Formats any output: a line for each property, then a table for each list of objects. */
export function defaultText(output: object): string {
  const lines: string[] = [];
  const tables: string[] = [];
  for (const [name, value] of Object.entries(output)) {
    if (isListOfObjects(value)) tables.push(tableOf(value));
    else lines.push(`${name}: ${printable(cellOf(value))}`);
  }
  return sections(lines.join("\n"), ...tables) || "Done";
}

function isListOfObjects(value: unknown): value is object[] {
  return Array.isArray(value) && value.length > 0 && value.every(isObject);
}

function tableOf(rows: readonly object[]): string {
  const names = [...new Set(rows.flatMap((row) => Object.keys(row)))];
  return table(
    names.map((name) => name.replace(/[A-Z]/g, " $&").toUpperCase()),
    rows.map((row) => names.map((name) => cellOf(Reflect.get(row, name)))),
  );
}

function cellOf(value: unknown): string {
  if (value === null || value === undefined) return "-";
  if (Array.isArray(value)) return value.map(cellOf).join(",") || "-";
  return typeof value === "string" ? value : JSON.stringify(value);
}

function partitionText({ topic, partition, leader, isr }: PartitionStatus): string {
  return `${topic}/${partition}: ${leader === null ? "offline" : `leader ${leader}`}, ISR ${cellOf(isr)}`;
}

function statesText(output: AffectedNodes): string {
  return nodesText(output, ({ state }) => state);
}

function nodesText(
  { nodes }: AffectedNodes,
  describe: (node: AffectedNodes["nodes"][number]) => string,
): string {
  return (
    nodes.map((node) => `node ${node.id}: ${describe(node)}`).join("\n") || "No node was affected"
  );
}

function linksText({ links }: OutputOf<"heal">): string {
  return linksTable(links) || "All nodes can reach each other";
}

function faultText(fault: FaultInfo): string {
  return faultsTable([fault]);
}
