import { Option } from "commander";
import type { TopicOptions, WaitOptions } from "../../cluster/api/types.ts";
import type { NodeSelector } from "../../scenarios/faults.ts";
import { collectPair, parseInteger } from "../common/arguments.ts";
import { type Define, timeoutOption } from "./define.ts";
import { selectorOf } from "./selectors.ts";

type MoveOptions = { readonly to?: NodeSelector } & WaitOptions;
type MoveCoordinatorOptions = { readonly transactionalId?: string } & MoveOptions;

/** Defines the commands that create topics, and that move leaders and groups without a failure. */
export function defineTopicCommands(define: Define): void {
  define(
    "create-topic <topic>",
    "Create a topic",
    async (cluster, topic: string, options: TopicOptions & WaitOptions) => ({
      json: await cluster.call("createTopic", { topic, ...options }),
      text: `Created topic ${topic}`,
    }),
  )
    .option("--partitions <count>", "Number of partitions", parseInteger)
    .option("--replication-factor <count>", "Number of replicas", parseInteger)
    .option("--config <key=value>", "Set a topic config; may be repeated", collectPair)
    .addOption(timeoutOption());

  define(
    "move-leader <topic>",
    "Move a partition's leadership to another in-sync replica",
    async (cluster, topic: string, partition: number, options: MoveOptions) => {
      const json = await cluster.call("moveLeader", { topic, partition, ...options });
      return { json, text: `node ${json.id}: leader of ${topic}/${partition}` };
    },
  )
    .argument("[partition]", "The partition", parseInteger, 0)
    .addOption(targetOption())
    .addOption(timeoutOption());

  define(
    "move-coordinator [group]",
    "Move a group or transaction coordinator to another broker",
    async (cluster, group: string | undefined, options: MoveCoordinatorOptions) => {
      const json = await cluster.call("moveCoordinator", { group, ...options });
      const name =
        group === undefined ? `transactional id ${options.transactionalId}` : `group ${group}`;
      return { json, text: `node ${json.id}: coordinator of ${name}` };
    },
  )
    .option(
      "--transactional-id <id>",
      "Move this transactional id's coordinator instead of a group's",
    )
    .addOption(targetOption())
    .addOption(timeoutOption());

  define(
    "rebalance <group>",
    "Make all members of a consumer group rejoin it",
    async (cluster, group: string, options: WaitOptions) => ({
      json: await cluster.call("rebalance", { group, ...options }),
      text: `Triggered a rebalance of group ${group}`,
    }),
  ).addOption(timeoutOption());
}

function targetOption(): Option {
  return new Option("--to <node>", "The node to move to (default: any other)").argParser(
    selectorOf,
  );
}
