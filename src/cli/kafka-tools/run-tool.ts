import { messageOf } from "../../client/errors.ts";
import { brokerApiVersions } from "./broker-api-versions.ts";
import { type Output, type Tool, USE_KAFKA_IMAGE } from "./tool.ts";
import { topics } from "./topics.ts";

const TOOLS = new Map<string, Tool>([
  ["kafka-topics", topics],
  ["kafka-broker-api-versions", brokerApiVersions],
]);

const STARTS_ITSELF =
  "Remove this call: the image's default command, /etc/kafka/docker/run, formats the volume and starts the broker.";

/** The remedies for the scripts that it does not help to run from Kafka's image. */
const REMEDIES = new Map([
  ["kafka-storage", STARTS_ITSELF],
  ["kafka-server-start", STARTS_ITSELF],
  ["cub", "To wait for a broker, run kafka-topics --bootstrap-server HOST:PORT --list."],
]);

/**
 * Runs the tool with this name, which ends in `.sh` in Apache's image but not in Confluent's. Resolves with the exit
 * code: as in Kafka, 1 for every failure.
 */
export async function runTool(name: string, args: string[], output: Output): Promise<number> {
  const baseName = name.replace(/\.sh$/, "");
  const tool = TOOLS.get(baseName);
  if (tool === undefined) {
    const included = [...TOOLS.keys()].join(" and ");
    const remedy = REMEDIES.get(baseName) ?? USE_KAFKA_IMAGE;
    output.error(`Holdfast does not include ${name}, only ${included}. ${remedy}`);
    return 1;
  }
  try {
    return await tool(args, output);
  } catch (error) {
    output.error(messageOf(error));
    return 1;
  }
}
