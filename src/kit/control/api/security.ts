// The data types of secured clusters. All but the config for kafkajs are plain JSON.

/** A SASL mechanism, spelled as in kafkajs. */
export type SaslMechanism = "plain" | "scram-sha-256" | "scram-sha-512" | "oauthbearer";

/** A value of Kafka's `security.protocol`. */
export type SecurityProtocol = "PLAINTEXT" | "SSL" | "SASL_PLAINTEXT" | "SASL_SSL";

/** How the brokers of a cluster encrypt, authenticate and authorize their clients. */
export interface SecurityOptions {
  /** Whether clients connect with TLS. With `"mutual"`, they must present a certificate. Default: false. */
  readonly tls?: boolean | "mutual" | undefined;
  /** The SASL mechanism with which clients must authenticate. Default: none. */
  readonly sasl?: SaslMechanism | undefined;
  /**
   * User names, which get random passwords, or passwords by user name. It needs `sasl` or mutual TLS.
   * Default: one user named `app`.
   */
  readonly users?: readonly string[] | Readonly<Record<string, string>> | undefined;
  /** The cluster's ACLs. Anything that they do not allow is denied. Default: all rights for each user. */
  readonly acls?: readonly Acl[] | undefined;
}

/** An operation of an ACL, spelled as in `kafka-acls.sh`. */
export type AclOperation =
  | "All"
  | "Read"
  | "Write"
  | "Create"
  | "Delete"
  | "Alter"
  | "Describe"
  | "ClusterAction"
  | "DescribeConfigs"
  | "AlterConfigs"
  | "IdempotentWrite";

/**
 * One Kafka ACL for each of the operations on each of the resources, as in one call of `kafka-acls.sh`.
 * At least one resource is required. The name `"*"` matches any user or resource.
 *
 * @example { user: "billing", operations: ["Read"], topic: "orders", group: "billing" }
 */
export interface Acl {
  readonly user: string;
  readonly operations: readonly AclOperation[];
  readonly topic?: string | undefined;
  readonly group?: string | undefined;
  readonly transactionalId?: string | undefined;
  readonly cluster?: boolean | undefined;
  /** Whether the resource names are prefixes. Default: false. */
  readonly prefixed?: boolean | undefined;
  /** Whether the ACL denies the operations, which overrides every ACL that allows them. Default: false. */
  readonly deny?: boolean | undefined;
}

/** A broker's certificate: one that clients accept, or one with a defect for which they must reject it. */
export type CertificateKind = "valid" | "expired" | "untrusted" | "wrong-host";

/** How a cluster is secured. It holds no secret. */
export interface SecurityInfo {
  readonly protocol: SecurityProtocol;
  readonly mechanism: SaslMechanism | null;
  /** The user names. Empty if clients do not authenticate. */
  readonly users: readonly string[];
}

/** Everything that the clients of a cluster need in order to connect. Certificates and keys are in PEM. */
export interface Credentials {
  /** The certificate authority. Null without TLS. */
  readonly ca: string | null;
  readonly users: readonly UserCredentials[];
}

/** The secrets of one user. */
export interface UserCredentials {
  readonly name: string;
  /** The SASL password. With OAUTHBEARER, it is the client secret for the token endpoint. */
  readonly password: string;
  /** The client certificate and its private key. Null without mutual TLS. */
  readonly identity: { readonly cert: string; readonly key: string } | null;
}

/** The result of {@link Cluster.clientConfig} for each kind of client. */
export interface ClientConfigs {
  /** The options of kafkajs's `new Kafka()`. */
  kafkajs: {
    brokers: string[];
    ssl?: { ca: string; cert?: string; key?: string };
    sasl?:
      | { mechanism: "plain"; username: string; password: string }
      | { mechanism: "scram-sha-256"; username: string; password: string }
      | { mechanism: "scram-sha-512"; username: string; password: string }
      | { mechanism: "oauthbearer"; oauthBearerProvider: () => Promise<{ value: string }> };
  };
  /** The properties of librdkafka and its bindings, such as confluent-kafka and node-rdkafka. */
  librdkafka: Record<string, string>;
  /** The properties of Kafka's Java clients and command-line tools. */
  java: Record<string, string>;
}
