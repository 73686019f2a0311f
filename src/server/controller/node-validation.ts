import { isValidHost } from "../../base/rpc.ts";
import { type ErrorName, KafkaError } from "../../protocol/errors/kafka-error.ts";

/** The parts of a broker registration, controller registration or new voter that describe the node. */
export interface NodeDescription {
  readonly nodeId: number;
  readonly endPoints: readonly { readonly name: string; readonly host: string }[];
  readonly rack?: string | null;
}

/** The max length of a string in the older versions of Metadata and DescribeCluster responses. */
const MAX_STRING_BYTES = 32_767;

/**
 * Throws a KafkaError with the given name unless other nodes can connect to the described node and
 * can include it in their responses to clients.
 */
export function validateNode({ nodeId, endPoints, rack }: NodeDescription, error: ErrorName): void {
  if (nodeId < 0) throw new KafkaError(error, `Node id ${nodeId} must not be negative.`);
  if (!endPoints.every(({ host }) => isValidHost(host))) {
    throw new KafkaError(error, `Node ${nodeId} has a listener with an invalid host.`);
  }
  const texts = [rack ?? "", ...endPoints.map(({ name }) => name)];
  if (texts.some((text) => Buffer.byteLength(text) > MAX_STRING_BYTES)) {
    throw new KafkaError(error, `The rack or a listener name of node ${nodeId} is too long.`);
  }
}
