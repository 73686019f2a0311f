// Checks, before the application starts, that the cluster accepts the configs of --command-config.
import { type Address, addressText } from "../../../base/address.ts";
import { ConnectionError, type ConnectionFailure } from "../../../client/connection-error.ts";
import { Connection, type ConnectionOptions } from "../../../client/connection.ts";
import { ClusterError } from "../../../client/errors.ts";
import { APIS } from "../../../protocol/apis.ts";
import type { MetadataResponse } from "../../../protocol/messages/03-metadata.ts";

type Brokers = MetadataResponse["brokers"];

const CHECK_PROTOCOL =
  "Check that this is the port of a client listener, and that security.protocol in --command-config is the listener's.";

/**
 * Resolves with the cluster's brokers if one of the bootstrap servers and all the brokers that it lists accept a
 * connection. Otherwise rejects with START_FAILED, or with the signal's reason.
 */
export async function checkReachable(
  bootstrapServers: readonly Address[],
  options: ConnectionOptions,
): Promise<Brokers> {
  const target = bootstrapServers.map(addressText).join(",");
  const failed = (error: unknown, preface = ""): never => {
    options.signal?.throwIfAborted();
    if (!(error instanceof ConnectionError)) throw error;
    const message = `Cannot use the target ${target}. ${preface}${error.message} ${remedyFor(error.failure, options)}`;
    throw new ClusterError("START_FAILED", message, { cause: error });
  };
  const brokers = await Promise.any(
    bootstrapServers.map((address) => listBrokers(address, options)),
  ).catch((error: unknown) =>
    failed(error instanceof AggregateError ? mostTelling(error.errors) : error),
  );
  await Promise.all(
    brokers.map((broker) =>
      listBrokers(broker, options).catch((error: unknown) =>
        failed(error, `It advertises broker ${broker.nodeId} at ${addressText(broker)}. `),
      ),
    ),
  );
  if (brokers.length > 0) return brokers;
  throw new ClusterError(
    "START_FAILED",
    `Cannot use the target ${target}: it lists no brokers. Wait until it has started.`,
  );
}

async function listBrokers(address: Address, options: ConnectionOptions): Promise<Brokers> {
  const connection = await Connection.open(address, options);
  try {
    const { brokers } = await connection.send(APIS.metadata, 10, {
      topics: [],
      allowAutoTopicCreation: false,
      includeClusterAuthorizedOperations: false,
      includeTopicAuthorizedOperations: false,
    });
    return brokers;
  } finally {
    connection.close();
  }
}

/** A server that rejects the credentials says more than one that is down. */
function mostTelling(errors: readonly unknown[]): unknown {
  const hasConnected = (error: unknown): boolean =>
    error instanceof ConnectionError && !["resolve", "connect"].includes(error.failure.stage);
  return errors.find(hasConnected) ?? errors[0];
}

function remedyFor({ stage, reason }: ConnectionFailure, { security }: ConnectionOptions): string {
  switch (stage) {
    case "resolve":
    case "connect":
      return "Check the address, and that this machine can reach it.";
    case "tls":
      if (reason === "ERR_TLS_CERT_ALTNAME_INVALID")
        return "Use a host name that the broker's certificate has, or set ssl.endpoint.identification.algorithm to an empty value in --command-config.";
      return /CERT|SIGNATURE/.test(reason) && !reason.includes("ALERT")
        ? "The broker's certificate is not trusted. Set ssl.truststore.location in --command-config to a store with its certificate authority."
        : CHECK_PROTOCOL;
    case "versions":
      // In TLS 1.3, the handshake ends for the client before the server has checked the client's certificate.
      return security?.tls === undefined
        ? CHECK_PROTOCOL
        : "If the listener requires a client certificate, set ssl.keystore.location in --command-config to one that it trusts.";
    case "sasl":
      return "Check security.protocol, sasl.mechanism and sasl.jaas.config in --command-config.";
    case "request":
      return CHECK_PROTOCOL;
  }
}
