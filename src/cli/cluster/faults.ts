import type { Command } from "commander";
import type {
  FaultInfo,
  LoggedRequest,
  RequestFaultRule,
  RequestFilter,
  WaitOptions,
} from "../../cluster/api/types.ts";
import { ACTION_NAMES, ACTIONS, PARAMETERS } from "../../intercept/faults/actions.ts";
import type { DiskFailure, DiskFaultRule } from "../../scenarios/disk-faults.ts";
import { parseInteger, parseNumber } from "../common/arguments.ts";
import { type Result, table } from "../common/output.ts";
import { type Define, timeoutOption } from "./define.ts";
import { selectorOf } from "./selectors.ts";

/** The options of `inject-disk`: the rule's fields, and those of its fault. */
type DiskOptions = Omit<DiskFaultRule, "fault"> &
  Readonly<Partial<Record<"code" | "ms" | "bytes" | "position" | "bit", unknown>>>;

/** Defines the commands that inject, list and remove faults, and the one that shows the request log. */
export function defineFaultCommands(define: Define): void {
  defineInject(define);
  defineInjectDisk(define);

  define("faults", "List the injected faults and their hits", async (cluster) => {
    const { faults } = await cluster.call("status", {});
    return { json: { faults }, text: faultsTable(faults) || "No faults are injected" };
  });

  define(
    "wait-for-hit",
    "Wait until a fault has struck",
    async (cluster, id: number, options: { count?: number } & WaitOptions) =>
      resultOf(await cluster.call("waitForHit", { id, ...options })),
  )
    .argument("<id>", "The fault's id", parseInteger)
    .option("--count <count>", "The number of hits to wait for (default: 1)", parseInteger)
    .addOption(timeoutOption());

  define("remove-fault", "Remove a fault", async (cluster, id: number) => {
    const json = await cluster.call("removeFault", { id });
    return { json, text: `Removed fault ${id}; hits: ${json.hits}` };
  }).argument("<id>", "The fault's id", parseInteger);

  const requests = define(
    "requests",
    "List the most recent client requests",
    async (cluster, filter: RequestFilter) => {
      const json = await cluster.call("requests", filter);
      return { json, text: requestsTable(json.requests) || "No requests match" };
    },
  );
  withMatchOptions(requests)
    .option("--fault <id>", "Only requests that got this fault", parseInteger)
    .option("--limit <count>", "Max number of requests", parseInteger, 50);
}

/** Formats injected faults. Returns "" if there are none. */
export function faultsTable(faults: readonly FaultInfo[]): string {
  const rows = faults.map((fault) => [fault.id, fault.kind, fault.hits, ruleText(fault)]);
  return table(["FAULT", "KIND", "HITS", "RULE"], rows);
}

function defineInject(define: Define): void {
  const inject = define(
    "inject",
    "Fail, drop or delay client requests",
    async (cluster, action: string, options: object) =>
      // The cluster validates the rule, and its errors list the valid choices.
      resultOf(
        await cluster.call("injectRequestFault", { action, ...options } as RequestFaultRule),
      ),
  )
    .argument("<action>", ACTION_NAMES.join(", "))
    .addHelpText("after", `\n${actionsTable()}`);
  for (const [name, parameter] of Object.entries(PARAMETERS)) {
    if (parameter.type === "count")
      inject.option(`${flagOf(name)} <${parameter.unit}>`, parameter.help, parseInteger);
    else inject.option(`${flagOf(name)} <name>`, parameter.help);
  }
  withMatchOptions(inject)
    .option("--skip <count>", "Matching requests to let through first", parseInteger)
    .option("--times <count>", "Max requests that get the fault (default: all)", parseInteger)
    .option("--probability <chance>", "The chance that a request gets it, 0 to 1", parseNumber)
    .option("--seed <seed>", "The seed for --probability", parseInteger);
}

function actionsTable(): string {
  const rows = Object.entries(ACTIONS).map(([name, { parameters, summary }]) => [
    [name, ...parameters.map(flagOf)].join(" "),
    summary,
  ]);
  return table(["ACTION", "WHAT HAPPENS TO THE REQUEST"], rows);
}

/** For example "--delay-ms" for "delayMs". */
function flagOf(parameter: string): string {
  return `--${parameter.replaceAll(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`)}`;
}

function defineInjectDisk(define: Define): void {
  define(
    "inject-disk <node>",
    "Fail, delay or corrupt a node's file system calls",
    async (cluster, node: string, kind: string, options: DiskOptions) => {
      const { code, ms, bytes, position, bit, ...rule } = options;
      // The cluster validates the fault, and its errors list the valid choices.
      const fault = { kind, code, ms, bytes, position, bit } as DiskFailure;
      const input = { node: selectorOf(node), fault, ...rule };
      return resultOf(await cluster.call("injectDiskFault", input));
    },
  )
    .argument("<kind>", "error, delay, shortWrite or flipBit")
    .option("--operation <names>", "Only these calls, such as writev,datasync", (text) =>
      text.split(","),
    )
    .option("--path <glob>", "Only files whose path ends like this, such as 'orders-0/*.log'")
    .option("--after <count>", "Matching calls that succeed first", parseInteger)
    .option("--times <count>", "Calls that fail (default: 1)", parseInteger)
    .option("--sticky", "Fail all further calls")
    .option("--at <layer>", "call (the default), or device: below the page cache")
    .option("--code <errno>", "For error and shortWrite: the errno, such as ENOSPC")
    .option("--ms <ms>", "For delay: the added time", parseInteger)
    .option("--bytes <count>", "For shortWrite: the bytes that are written", parseInteger)
    .option("--position <position>", "For flipBit: the byte's position in the file", parseInteger)
    .option("--bit <bit>", "For flipBit: the bit, 0 to 7", parseInteger);
}

function withMatchOptions(command: Command): Command {
  return command
    .option("--api <name>", "Only requests of this API, such as Produce")
    .option("--topic <topic>", "Only requests for this topic")
    .option("--partition <partition>", "Only requests for this partition", parseInteger)
    .option("--group <group>", "Only requests for this consumer group")
    .option("--transactional-id <id>", "Only requests for this transactional id")
    .option("--client-id <id>", "Only requests from this client")
    .option("--node <id>", "Only requests to this node", parseInteger);
}

function resultOf(fault: FaultInfo): Result {
  return { json: fault, text: faultsTable([fault]) };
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

function requestsTable(requests: readonly LoggedRequest[]): string {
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

function topicText({ topic, partitions }: LoggedRequest["topics"][number]): string {
  return partitions.length === 0 ? topic : `${topic}/${partitions.join(",")}`;
}
