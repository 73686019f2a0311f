import { type Uuid, uuidToBytes } from "../base/ids.ts";
import { isValidHost, type RpcAddress } from "../base/rpc.ts";
import * as wire from "./hello.generated.ts";
import { ProtobufError, uuidField } from "./protobuf.ts";

/** The version of the protocol between nodes. Increment it for any change that an older node would misread. */
export const PEERS_PROTOCOL_VERSION = 1;

/**
 * The rejection for a node that has connected to itself, for example through an address list that is
 * the same on all nodes. The client recognizes this exact text, so it is part of the wire format.
 */
export const REACHED_ITSELF = "it is the very node that has opened the stream";

/** The rejection for a client that sends no handshake. */
export const NOT_A_NODE = "this port is for the nodes of a Holdfast cluster";

/** The handshake with which a node identifies itself at the start of each stream (hello.proto). */
export interface Hello {
  readonly clusterId: string;
  readonly nodeId: number;
  readonly directoryId: Uuid;
  /** Null if the node is not a broker, or has not registered yet. */
  readonly brokerEpoch: number | null;
  /** The address at which other nodes can reach this one, or null if it has none. */
  readonly address: RpcAddress | null;
  /** The node's metadata quorum. Absent until it has joined one. */
  readonly quorum?: { readonly id: Uuid; readonly isVoter: boolean } | undefined;
}

/** The result of `checkHello`: the peer's handshake, or the reason for rejecting it. */
export type HelloCheck =
  | { readonly kind: "peer"; readonly hello: Hello }
  | {
      readonly kind: "rejected";
      readonly message: string;
      /** The peer's handshake, if its only fault is that it belongs to another quorum. */
      readonly ofOtherQuorum?: Hello;
    };

/** Encodes a handshake with the current protocol version. */
export function encodeHello(hello: Hello): Buffer {
  return wire.Hello.encode({
    protocolVersion: PEERS_PROTOCOL_VERSION,
    clusterId: hello.clusterId,
    nodeId: hello.nodeId,
    directoryId: uuidToBytes(hello.directoryId),
    brokerEpoch: hello.brokerEpoch,
    host: hello.address?.host ?? "",
    port: hello.address?.port ?? 0,
    quorumId: hello.quorum === undefined ? Buffer.alloc(0) : uuidToBytes(hello.quorum.id),
    isVoter: hello.quorum?.isVoter ?? false,
  });
}

/**
 * Validates a peer's handshake against this node's own. It is rejected if it is malformed, has another
 * protocol version, cluster id or quorum, or has this node's id. This catches misconfiguration; only
 * TLS authenticates a peer.
 */
export function checkHello(bytes: Buffer, self: Hello): HelloCheck {
  try {
    const message = wire.Hello.decode(bytes);
    const { protocolVersion, nodeId } = message;
    if (protocolVersion === 0) return rejected(NOT_A_NODE);
    if (protocolVersion !== PEERS_PROTOCOL_VERSION) {
      return rejected(
        `node ${nodeId} uses version ${protocolVersion} of the protocol between nodes, ` +
          `but node ${self.nodeId} uses version ${PEERS_PROTOCOL_VERSION}; ` +
          "run the same release of Holdfast on both",
      );
    }
    return checkIdentity(helloFromWire(message), self);
  } catch (error) {
    if (error instanceof ProtobufError) return rejected(`invalid handshake: ${error.message}`);
    throw error;
  }
}

/** Returns the node id in a handshake without checking the rest, or null if it cannot be decoded. */
export function nodeIdIn(bytes: Buffer): number | null {
  try {
    return wire.Hello.decode(bytes).nodeId;
  } catch (error) {
    if (error instanceof ProtobufError) return null;
    throw error;
  }
}

/** Validates a decoded handshake. The result can change when this node joins a quorum. */
export function checkIdentity(hello: Hello, self: Hello): HelloCheck {
  const { nodeId, clusterId } = hello;
  if (clusterId !== self.clusterId) {
    // The peer receives this text, so it must not contain the local cluster id.
    return rejected(
      `node ${nodeId} belongs to cluster ${clusterId}, but node ${self.nodeId} has a different cluster id`,
    );
  }
  if (nodeId === self.nodeId) {
    if (hello.directoryId === self.directoryId) return rejected(REACHED_ITSELF);
    return rejected(`two nodes have node.id=${nodeId}; give each node a unique id`);
  }
  if (hello.quorum && self.quorum && hello.quorum.id !== self.quorum.id) {
    const message =
      `nodes ${nodeId} and ${self.nodeId} have the same cluster id but different metadata quorums, ` +
      "because a controller founded a new one on an empty disk; start the nodes of the unwanted " +
      "quorum with empty log directories";
    return { kind: "rejected", message, ofOtherQuorum: hello };
  }
  return { kind: "peer", hello };
}

function helloFromWire(message: wire.Hello): Hello {
  const { host, port, quorumId, isVoter } = message;
  if (port > 65_535) throw new ProtobufError(`port ${port} is out of range`);
  if (!isValidHost(host)) throw new ProtobufError("the host is not a host name or an IP address");
  return {
    clusterId: message.clusterId,
    nodeId: message.nodeId,
    directoryId: uuidField(message.directoryId, "directory id"),
    brokerEpoch: message.brokerEpoch ?? null,
    address: port === 0 ? null : { host, port },
    quorum: quorumId.length === 0 ? undefined : { id: uuidField(quorumId, "quorum id"), isVoter },
  };
}

function rejected(message: string): HelloCheck {
  return { kind: "rejected", message };
}
