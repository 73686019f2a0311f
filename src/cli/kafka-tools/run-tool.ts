import { messageOf } from "../../client/errors.ts";
import { brokerApiVersions } from "./broker-api-versions.ts";
import { type Output, type Tool, USE_KAFKA_IMAGE } from "./tool.ts";
import { topics } from "./topics.ts";

const TOOLS = new Map<string, Tool>([
  ["kafka-topics", topics],
  ["kafka-broker-api-versions", brokerApiVersions],
]);

/**
 * Runs the tool with this name, which ends in `.sh` in Apache's image but not in Confluent's. Resolves with the exit
 * code: as in Kafka, 1 for every failure.
 */
export async function runTool(name: string, args: string[], output: Output): Promise<number> {
  const tool = TOOLS.get(name.replace(/\.sh$/, ""));
  if (tool === undefined) {
    const included = [...TOOLS.keys()].join(" and ");
    output.error(`Holdfast does not include ${name}, only ${included}. ${USE_KAFKA_IMAGE}`);
    return 1;
  }
  try {
    return await tool(args, output);
  } catch (error) {
    output.error(messageOf(error));
    return 1;
  }
}
