/**
 * The identity of a client, like Kafka's KafkaPrincipal. Its type is always `User`, because custom
 * principal builders are Java classes.
 */
export interface Principal {
  /** The SASL user name, or the mapped certificate subject. Quotas refer to it. */
  readonly name: string;
  /** `User:<name>`, as ACLs and `super.users` refer to it. */
  readonly qualifiedName: string;
}

/** Returns the principal `User:<name>`. */
export function userPrincipal(name: string): Principal {
  return { name, qualifiedName: `User:${name}` };
}

/** The principal of a client that has presented neither SASL credentials nor a certificate. */
export const ANONYMOUS: Principal = userPrincipal("ANONYMOUS");
