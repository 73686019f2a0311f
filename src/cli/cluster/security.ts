import { Argument, Option } from "commander";
import { environmentOf, propertiesText } from "../../cluster/api/client-config.ts";
import { ACL_OPERATIONS, CERTIFICATE_KINDS } from "../../cluster/api/security-names.ts";
import type { Acl, AclOperation, CertificateKind } from "../../cluster/api/security.ts";
import type { WaitOptions } from "../../cluster/api/types.ts";
import type { Connection } from "../../cluster/client/connection.ts";
import { withFilePaths } from "../../cluster/security/files.ts";
import { shellQuoted } from "../../report/text.ts";
import type { Result } from "../common/output.ts";
import { type Define, timeoutOption } from "./define.ts";
import { selectorOf } from "./selectors.ts";

const FORMATS = ["java", "librdkafka", "env"] as const;

const ACL_COMMANDS = [
  ["grant-acl", "grantAcl", "Add an ACL", "Added"],
  ["revoke-acl", "revokeAcl", "Remove an ACL; open connections lose the right too", "Removed"],
] as const;

type UserOption = { readonly user?: string };
type AclOptions = Omit<Acl, "user" | "operations"> & WaitOptions;

/** Defines the commands for the credentials and the faults of a secured cluster. */
export function defineSecurityCommands(define: Define): void {
  define("client-config", "Print a client's config, with its secrets", clientConfig)
    .addArgument(new Argument("<format>", "A properties file, or shell exports").choices(FORMATS))
    .option("--user <name>", "The user (default: the first)");

  define(
    "expire-sessions [nodes...]",
    "Expire SASL sessions, so that clients must reconnect and authenticate",
    async (cluster, nodes: string[], options: UserOption) => {
      const json = await cluster.call("expireSessions", { nodes: selectorsOf(nodes), ...options });
      return { json, text: `Sessions expired: ${json.count}` };
    },
  ).option("--user <name>", "Only this user's sessions");

  define(
    "rotate-certificate [nodes...]",
    "Give brokers a new TLS certificate; open connections are kept",
    async (cluster, nodes: string[], { to }: { readonly to: CertificateKind }) => {
      const json = await cluster.call("rotateCertificate", { nodes: selectorsOf(nodes), to });
      return { json, text: json.nodes.map(({ id }) => `node ${id}: ${to} certificate`).join("\n") };
    },
  ).addOption(
    new Option("--to <kind>", "The new certificate").choices(CERTIFICATE_KINDS).default("valid"),
  );

  defineAclCommands(define);
}

function defineAclCommands(define: Define): void {
  for (const [name, operation, description, verb] of ACL_COMMANDS) {
    define(
      `${name} <user>`,
      description,
      async (cluster, user: string, operations: AclOperation[], options: AclOptions) => ({
        json: await cluster.call(operation, { user, operations, ...options }),
        text: `${verb} the ACL for user ${user}`,
      }),
    )
      .addArgument(new Argument("<operations...>", "The ACL's operations").choices(ACL_OPERATIONS))
      .option("--topic <name>", "On this topic, or * for all")
      .option("--group <id>", "On this consumer group, or * for all")
      .option("--transactional-id <id>", "On this transactional id, or * for all")
      .option("--cluster", "On the cluster")
      .option("--prefixed", "The names are prefixes")
      .option("--deny", "The ACL denies the operations")
      .addOption(timeoutOption());
  }
}

async function clientConfig(
  cluster: Connection,
  format: (typeof FORMATS)[number],
  { user = cluster.info.security.users[0] }: UserOption,
): Promise<Result> {
  const config = await cluster.call("clientConfig", {
    client: format === "java" ? "java" : "librdkafka",
    user,
  });
  if (format === "java") return { json: config, text: propertiesText(config) };
  const withPaths = withFilePaths(config, cluster.info.dataDir, user);
  if (format === "librdkafka") {
    return {
      json: config,
      text: Object.entries(withPaths)
        .map((entry) => entry.join("="))
        .join("\n"),
    };
  }
  const json = environmentOf(withPaths);
  const lines = Object.entries(json).map(([name, value]) => `export ${name}=${shellQuoted(value)}`);
  return { json, text: lines.join("\n") };
}

function selectorsOf(nodes: readonly string[]) {
  return nodes.length === 0 ? undefined : nodes.map(selectorOf);
}
