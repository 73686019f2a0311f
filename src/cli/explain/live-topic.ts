// The network side of `holdfast explain`: reads a topic's configuration from any Kafka cluster.
import { ClusterError } from "../../client/errors.ts";
import type { SendRequest } from "../../client/send-request.ts";
import { describeTopic } from "../../cluster/live-topic.ts";
import type { LiveTopic } from "../../lab/matrix/topic-explanation.ts";
import { checkBootstrap } from "../doctor/diagnosis.ts";
import {
  type Address,
  openConnection,
  probe,
  type ProbeConnection,
  type ProbeOptions,
} from "../doctor/probe.ts";

/** Reads the topic from the first server that responds. Throws ClusterError if it cannot. */
export async function readTopic(
  topic: string,
  servers: readonly Address[],
  options: ProbeOptions,
): Promise<LiveTopic> {
  const problems: string[] = [];
  for (const server of servers) {
    const result = await probe(server, options);
    const connection = result.kind === "broker" ? await openConnection(server, options) : result;
    if ("kind" in connection) {
      const { address, message, remedy } = checkBootstrap(server, connection);
      problems.push(`${address}: ${message}. ${remedy ?? ""}`);
      continue;
    }
    try {
      return await describeTopic(
        senderOf(connection),
        topic,
        "nodeId" in result ? result.nodeId : null,
      );
    } finally {
      connection.close();
    }
  }
  throw new ClusterError("CLOSED", ["Cannot reach a broker.", ...problems].join("\n  "));
}

function senderOf(connection: ProbeConnection): SendRequest {
  return async (api, version, body) => {
    const response = await connection.request(api, version, body);
    if (response !== null) return response;
    throw new ClusterError(
      "TIMEOUT",
      `The broker did not respond to ${api.name}. Try a higher --timeout-ms, or another broker.`,
    );
  };
}
