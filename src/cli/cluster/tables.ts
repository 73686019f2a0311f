// The tables that the cluster commands print.
import { firstFew } from "../../base/first-few.ts";
import { kebabCase } from "../../kit/control/api/names.ts";
import type {
  ClusterStatus,
  FaultInfo,
  LinkFault,
  LoggedRequest,
  PartitionStatus,
} from "../../kit/control/api/types.ts";
import { ACTIONS } from "../../intercept/faults/actions.ts";
import { sections, table } from "../common/table.ts";

/** A topic with more partitions than this is shown as one summary line. */
const MAX_ROWS_PER_TOPIC = 12;

/** Formats the output of `status`. */
export function statusText(status: ClusterStatus): string {
  // The metadata lists a node that is down until the active controller, if there is one, has fenced it.
  const downIds = status.nodes.filter(({ state }) => state !== "running").map(({ id }) => id);
  const topics = [...Map.groupBy(status.partitions, ({ topic }) => topic)];
  const small = topics.filter(([, partitions]) => partitions.length <= MAX_ROWS_PER_TOPIC);
  const large = topics.filter(([, partitions]) => partitions.length > MAX_ROWS_PER_TOPIC);
  return sections(
    nodesTable(status),
    partitionsTable(
      small.flatMap(([, partitions]) => partitions),
      downIds,
    ),
    large.map(([topic, partitions]) => summaryText(topic, partitions, downIds)).join("\n"),
    linksTable(status.links),
    faultsTable(status.faults),
    `Profile: ${status.profile}`,
    healthText(status.problems),
  );
}

/** Formats the faults on the traffic between nodes. Returns "" if there are none. */
export function linksTable(links: readonly LinkFault[]): string {
  const rows = links.map(({ from, to, isBlocked, latencyMs }) => [
    `${from} -> ${to}`,
    isBlocked ? "blocked" : `delayed by ${latencyMs} ms`,
  ]);
  return table(["LINK", "TRAFFIC"], rows);
}

/** Formats injected faults. Returns "" if there are none. */
export function faultsTable(faults: readonly FaultInfo[]): string {
  const rows = faults.map((fault) => [fault.id, fault.kind, fault.hits, ruleText(fault)]);
  return table(["FAULT", "KIND", "HITS", "RULE"], rows);
}

/** Formats the request log. Returns "" if it is empty. */
export function requestsTable(requests: readonly LoggedRequest[]): string {
  const rows = requests.map((request) => [
    new Date(request.timestampMs).toISOString().slice(11),
    request.node,
    request.clientId ?? "-",
    `${request.api} v${request.apiVersion}`,
    [...request.transactionalIds, ...request.groups, ...request.topics.map(topicText)].join(" ") ||
      "-",
    request.errors === null ? "no response" : request.errors.join(",") || "ok",
    request.fault === null ? "" : `${request.fault.id} (${request.fault.action})`,
  ]);
  return table(["TIME", "NODE", "CLIENT", "API", "FOR", "RESULT", "FAULT"], rows);
}

/** Lists the request actions with their options, for the help. */
export function actionsTable(): string {
  const rows = Object.entries(ACTIONS).map(([name, { parameters, summary }]) => [
    [name, ...parameters.map((each) => `--${kebabCase(each)}`)].join(" "),
    summary,
  ]);
  return table(["ACTION", "WHAT HAPPENS TO THE REQUEST"], rows);
}

function nodesTable({ nodes, controller }: ClusterStatus): string {
  const rows = nodes.map(({ id, state, pid, advertisedAddress, adminUrl }) => [
    id,
    id === controller ? `${state}, active controller` : state,
    pid ?? "-",
    advertisedAddress ?? "-",
    adminUrl === "" ? "-" : adminUrl,
  ]);
  return table(["NODE", "STATE", "PID", "ADDRESS", "ADMIN URL"], rows);
}

function partitionsTable(
  partitions: readonly PartitionStatus[],
  downIds: readonly number[],
): string {
  const nodeText = (id: number): string => (downIds.includes(id) ? `${id} (down)` : String(id));
  const rows = partitions.map(({ topic, partition, leader, isr, elr, ...log }) => [
    `${topic}/${partition}`,
    leader === null ? "none" : nodeText(leader),
    isr.map(nodeText).join(",") || "none",
    elr.join(",") || "-",
    log.highWatermark ?? "?",
    log.unsyncedBytes === null ? "?" : `${log.unsyncedBytes} bytes`,
  ]);
  return table(["PARTITION", "LEADER", "ISR", "ELR", "HIGH WATERMARK", "UNSYNCED ON LEADER"], rows);
}

function summaryText(
  topic: string,
  partitions: readonly PartitionStatus[],
  downIds: readonly number[],
): string {
  const offline = partitions.filter(({ leader }) => leader === null || downIds.includes(leader));
  const underReplicated = partitions.filter(({ isr, replicas }) =>
    replicas.some((id) => !isr.includes(id) || downIds.includes(id)),
  );
  const known = partitions.flatMap(({ unsyncedBytes }) => unsyncedBytes ?? []);
  const unsynced = known.reduce((sum, bytes) => sum + bytes, 0);
  const unknownCount = partitions.length - known.length;
  return (
    `${topic}: ${partitions.length} partitions, ${offline.length} offline, ` +
    `${underReplicated.length} under-replicated, ${unsynced} committed bytes not yet fsynced` +
    (unknownCount === 0 ? "" : ` (unknown for ${unknownCount} partitions)`)
  );
}

function healthText(problems: readonly string[]): string {
  if (problems.length === 0) return "The cluster is healthy";
  return ["The cluster is not healthy:", ...firstFew(problems)].join("\n  ");
}

function ruleText(info: FaultInfo): string {
  if (info.kind === "request") return fieldsText(info.rule);
  const { fault, ...rule } = info.rule;
  return fieldsText({ node: info.node, ...fault, ...rule });
}

function fieldsText(fields: object): string {
  const pairs = Object.entries(fields).map(([name, value]) => `${name}=${String(value)}`);
  return pairs.join(" ");
}

function topicText({ topic, partitions }: LoggedRequest["topics"][number]): string {
  return partitions.length === 0 ? topic : `${topic}/${partitions.join(",")}`;
}
