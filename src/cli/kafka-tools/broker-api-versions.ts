import type { ClusterClient } from "../../client/cluster-client.ts";
import { checked } from "../../client/checked.ts";
import { messageOf } from "../../client/errors.ts";
import { Deadline, Pending } from "../../client/wait.ts";
import { apiByKey, APIS } from "../../protocol/apis.ts";
import type { MetadataResponse } from "../../protocol/messages/03-metadata.ts";
import type { ApiVersionsResponse } from "../../protocol/messages/18-api-versions.ts";
import { clientFor, type Output, parseFlags } from "./tool.ts";

/** The `request.timeout.ms` of Kafka's tool. */
const REQUEST_TIMEOUT_MS = 5_000;

/** The names of Kafka's client APIs by key, including those for which Holdfast has no schema. */
const API_NAMES = new Map<number, string>([
  ...Object.values(APIS).map(({ key, name }) => [key, name] as const),
  [38, "CreateDelegationToken"],
  [39, "RenewDelegationToken"],
  [40, "ExpireDelegationToken"],
  [41, "DescribeDelegationToken"],
  [71, "GetTelemetrySubscriptions"],
  [72, "PushTelemetry"],
  [76, "ShareGroupHeartbeat"],
  [77, "ShareGroupDescribe"],
  [78, "ShareFetch"],
  [79, "ShareAcknowledge"],
  [83, "InitializeShareGroupState"],
  [84, "ReadShareGroupState"],
  [85, "WriteShareGroupState"],
  [86, "DeleteShareGroupState"],
  [87, "ReadShareGroupStateSummary"],
  [88, "StreamsGroupHeartbeat"],
  [89, "StreamsGroupDescribe"],
  [90, "DescribeShareGroupOffsets"],
  [91, "AlterShareGroupOffsets"],
  [92, "DeleteShareGroupOffsets"],
]);

/**
 * `kafka-broker-api-versions`: prints the API versions of each broker. Like Kafka's BrokerApiVersionsCommand, it tries
 * each bootstrap server once, and succeeds if one responds. So a dead broker does not fail the others' health checks.
 */
export async function brokerApiVersions(args: string[], output: Output): Promise<number> {
  const flags = parseFlags(args, { "bootstrap-server": { type: "string" } });
  const client = clientFor(flags["bootstrap-server"], REQUEST_TIMEOUT_MS);
  try {
    const deadline = new Deadline(new AbortController().signal);
    const unfenced = await deadline.until<MetadataResponse["brokers"]>("a broker", async () => {
      const { brokers } = await client.metadata([]);
      return brokers.length > 0 ? brokers : new Pending("The metadata lists none.");
    });
    const sections = await Promise.all(unfenced.map((broker) => describeBroker(client, broker)));
    output.log(sections.join("\n"));
    return 0;
  } finally {
    client.close();
  }
}

async function describeBroker(
  client: ClusterClient,
  broker: MetadataResponse["brokers"][number],
): Promise<string> {
  const heading = `${broker.host}:${broker.port} (id: ${broker.nodeId} rack: ${broker.rack} isFenced: false)`;
  try {
    const { apiKeys } = checked(await client.senderTo(broker)(APIS.apiVersions, 0, {}));
    const offered = new Map(apiKeys.map((each) => [each.apiKey, versionsText(each)]));
    const lines = [...new Set([...API_NAMES.keys(), ...offered.keys()])]
      .sort((a, b) => a - b)
      .map(
        (key) =>
          `\t${API_NAMES.get(key) ?? "UNKNOWN"}(${key}): ${offered.get(key) ?? "UNSUPPORTED"}`,
      );
    return `${heading} -> (\n${lines.join(",\n")}\n)`;
  } catch (error) {
    return `${heading} -> ERROR: ${messageOf(error)}`;
  }
}

function versionsText({
  apiKey,
  minVersion,
  maxVersion,
}: ApiVersionsResponse["apiKeys"][number]): string {
  const range = minVersion === maxVersion ? `${minVersion}` : `${minVersion} to ${maxVersion}`;
  const api = apiByKey(apiKey);
  return api === undefined ? range : `${range} [usable: ${Math.min(maxVersion, api.maxVersion)}]`;
}
