// The options that secure a new cluster.
import { readFileSync } from "node:fs";
import { type Command, InvalidArgumentError, Option } from "commander";
import { SASL_MECHANISMS } from "../../harness/control/api/security-names.ts";
import type {
  SaslMechanism,
  SecurityInfo,
  SecurityOptions,
} from "../../harness/control/api/security.ts";

/** The values of the options that `addSecurityOptions` adds. */
export interface SecurityFlags {
  readonly tls?: boolean;
  readonly mutualTls?: boolean;
  readonly sasl?: SaslMechanism;
  readonly security?: SecurityOptions;
}

/** Adds the security options. None takes a password, because `ps` shows the command line. */
export function addSecurityOptions(command: Command): Command {
  return command
    .option("--tls", "Require TLS, with generated certificates")
    .option("--mutual-tls", "Require TLS and a client certificate")
    .addOption(
      new Option("--sasl <mechanism>", "Require SASL authentication").choices(SASL_MECHANISMS),
    )
    .addOption(securityFileOption());
}

/** Builds the option `--security`. */
export function securityFileOption(): Option {
  return new Option("--security <file>", "A JSON file with tls, sasl, users and acls").argParser(
    readSecurityFile,
  );
}

/** Returns the option `security` of `startCluster`. The flags override the file. */
export function securityOf({
  tls,
  mutualTls,
  sasl,
  security,
}: SecurityFlags): SecurityOptions | undefined {
  if ((tls ?? mutualTls ?? sasl) === undefined) return security;
  return {
    ...security,
    tls: mutualTls === true ? "mutual" : (tls ?? security?.tls),
    sasl: sasl ?? security?.sasl,
  };
}

/** Returns a text such as "SASL_SSL, SCRAM-SHA-512, users: app". */
export function securityText({ protocol, mechanism, users }: SecurityInfo): string {
  const names = users.length === 0 ? [] : `users: ${users.join(" ")}`;
  return [protocol, mechanism?.toUpperCase() ?? [], names].flat().join(", ");
}

/** Checks only the syntax. The cluster checks the rest. */
function readSecurityFile(path: string): object {
  let value: unknown;
  try {
    value = JSON.parse(readFileSync(path, "utf8"));
  } catch (error) {
    // The message of a syntax error quotes the file, which may hold passwords.
    if (!(error instanceof SyntaxError))
      throw new InvalidArgumentError(`Cannot read it (${String(error)}).`);
  }
  if (typeof value === "object" && value !== null) return value;
  throw new InvalidArgumentError('Expected a file with a JSON object, such as {"tls": true}.');
}
