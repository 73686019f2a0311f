import { type Address, addressText } from "../../../base/address.ts";
import type { Config, NodeRole } from "../../control/api/types.ts";
import { defaultConfigOf, safeMinIsrOf } from "../nodes/default-config.ts";
import { isAtLeast } from "./distribution.ts";

/** The addresses of one of a node's listeners. */
export interface KafkaEndpoint {
  readonly bind: Address;
  /** The address that the node gives to others, such as that of a relay. Default: `bind`. */
  readonly advertised?: Address | undefined;
}

/** A listener for clients. */
export interface KafkaListener extends KafkaEndpoint {
  readonly name: string;
  /** Default: `name`, which must then be a security protocol. */
  readonly protocol?: "PLAINTEXT" | "SSL" | "SASL_PLAINTEXT" | "SASL_SSL" | undefined;
}

/** The roles, log directory and listeners of one KRaft node. */
export interface KafkaNodeLayout {
  readonly nodeId: number;
  readonly roles: readonly NodeRole[];
  /** The absolute path of the log directory. */
  readonly logDirectory: string;
  /** The number of brokers in the cluster, which determines the default replication factors. */
  readonly brokerCount: number;
  /** The controllers, each with the advertised address of its controller listener. */
  readonly voters: readonly { readonly id: number; readonly address: Address }[];
  /** The listeners for clients. They are not opened on a node that is only a controller. */
  readonly clientListeners: readonly KafkaListener[];
  /** The plaintext listener `INTERNAL` for other brokers. Without it, they use the first client listener. */
  readonly interBroker?: KafkaEndpoint | undefined;
  /** The plaintext listener `CONTROLLER`. It is not opened on a node that is only a broker. */
  readonly controller: KafkaEndpoint;
}

/** Configs for nodes that share one small machine. They do not change what clients see. */
export const SHARED_MACHINE_CONFIG: Config = {
  "num.network.threads": 2,
  "num.io.threads": 4,
  "background.threads": 2,
  // The default of 128 MiB is allocated on the heap at the start.
  "log.cleaner.dedupe.buffer.size": 4 * 1024 * 1024,
  // By default, a node exits if it finds no active controller within a minute of its start. That happens on a
  // busy machine, and while a test keeps the other controllers down.
  "initial.broker.registration.timeout.ms": 60 * 60 * 1_000,
};

/** Returns a node's server.properties. `config` takes precedence over everything else. */
export function serverConfigOf(
  version: string,
  node: KafkaNodeLayout,
  config: Config = {},
): Config {
  return {
    "node.id": node.nodeId,
    "process.roles": node.roles.join(","),
    "log.dirs": node.logDirectory,
    "controller.quorum.voters": node.voters
      .map(({ id, address }) => `${id}@${addressText(address)}`)
      .join(","),
    ...defaultConfigOf("kafka", node.brokerCount),
    "share.coordinator.state.topic.replication.factor": Math.min(3, node.brokerCount),
    "share.coordinator.state.topic.min.isr": safeMinIsrOf(node.brokerCount),
    ...listenerConfigOf(version, node),
    ...SHARED_MACHINE_CONFIG,
    ...config,
  };
}

function listenerConfigOf(version: string, node: KafkaNodeLayout): Config {
  const plaintext = (name: string, endpoint: KafkaEndpoint): KafkaListener => ({
    name,
    protocol: "PLAINTEXT",
    ...endpoint,
  });
  const controller = plaintext("CONTROLLER", node.controller);
  const internal = node.interBroker === undefined ? [] : [plaintext("INTERNAL", node.interBroker)];
  const ofBroker = node.roles.includes("broker") ? [...node.clientListeners, ...internal] : [];
  const bound = node.roles.includes("controller") ? [...ofBroker, controller] : ofBroker;
  // Since KIP-853, a Raft leader sends its advertised address to the voters, which prefer it to the one in
  // controller.quorum.voters. Earlier versions reject an advertised controller listener.
  const advertised = isAtLeast(version, "3.9.0") ? bound : ofBroker;
  const interBroker = internal[0] ?? node.clientListeners[0];
  return {
    listeners: bound.map(({ name, bind }) => `${name}://${addressText(bind)}`).join(","),
    "controller.listener.names": controller.name,
    "listener.security.protocol.map": [...node.clientListeners, ...internal, controller]
      .map(({ name, protocol }) => `${name}:${protocol ?? name}`)
      .join(","),
    ...(interBroker !== undefined && { "inter.broker.listener.name": interBroker.name }),
    ...(advertised.length > 0 && {
      "advertised.listeners": advertised
        .map((each) => `${each.name}://${addressText(each.advertised ?? each.bind)}`)
        .join(","),
    }),
  };
}
