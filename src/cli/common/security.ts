// The options that secure a new cluster.
import { SASL_MECHANISMS } from "../../kit/control/api/security-names.ts";
import type {
  SaslMechanism,
  SecurityInfo,
  SecurityOptions,
} from "../../kit/control/api/security.ts";
import { boolean, choiceOf } from "../../run/engine/option-table/values.ts";

/** The values of `SECURITY_FLAGS`, and of the option `security`. */
export interface SecurityFlags {
  readonly tls?: boolean;
  readonly mutualTls?: boolean;
  readonly sasl?: SaslMechanism;
  readonly security?: SecurityOptions | undefined;
}

/** Shorthands for parts of the option `security`. None takes a password, because `ps` shows the command line. */
export const SECURITY_FLAGS = {
  tls: {
    type: boolean,
    flag: "--tls",
    help: "Require TLS, with generated certificates",
    overrides: ["mutualTls"],
  },
  mutualTls: { type: boolean, flag: "--mutual-tls", help: "Require TLS and a client certificate" },
  sasl: {
    type: choiceOf("mechanism", SASL_MECHANISMS),
    flag: "--sasl <mechanism>",
    help: "Require SASL authentication",
  },
};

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
