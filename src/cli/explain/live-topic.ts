// The network side of `holdfast explain`: reads a topic's configuration from any Kafka cluster.
import type { Address } from "../../base/address.ts";
import { ClusterClient } from "../../client/cluster-client.ts";
import { ClusterError } from "../../client/errors.ts";
import { describeTopic, type LiveTopic } from "../../client/live-topic.ts";
import { checkBootstrap } from "../doctor/diagnosis.ts";
import { CLIENT_ID, probe, type ProbeOptions } from "../doctor/probe.ts";

/** Reads the topic from the first server that responds. Throws ClusterError if it cannot. */
export async function readTopic(
  topic: string,
  servers: readonly Address[],
  options: ProbeOptions,
): Promise<LiveTopic> {
  const problems: string[] = [];
  for (const server of servers) {
    const result = await probe(server, options);
    if (result.kind !== "broker") {
      const { address, message, remedy } = checkBootstrap(server, result);
      problems.push(`${address}: ${message}. ${remedy ?? ""}`);
      continue;
    }
    const client = new ClusterClient({ clientId: CLIENT_ID, ...options });
    try {
      return await describeTopic(client.senderTo(server), topic, result.nodeId);
    } catch (error) {
      if (!(error instanceof ClusterError && error.code === "TIMEOUT")) throw error;
      const message = `${error.message} Try a higher --timeout-ms, or another broker.`;
      throw new ClusterError("TIMEOUT", message, { cause: error });
    } finally {
      client.close();
    }
  }
  throw new ClusterError("CLOSED", ["Cannot reach a broker.", ...problems].join("\n  "));
}
