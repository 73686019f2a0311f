import { boolean, internal, string } from "./spec.ts";
import { type ConfigType, invalid } from "./types.ts";

// Configs for authorization with ACLs.

/** The only supported value of `authorizer.class.name`. Any other would be a Java plugin. */
export const STANDARD_AUTHORIZER = "org.apache.kafka.metadata.authorizer.StandardAuthorizer";

const AUTHORIZER_CLASS: ConfigType<string> = {
  kind: "string",
  allowed: `empty or ${STANDARD_AUTHORIZER}`,
  parse: (name, text) => {
    if (["", STANDARD_AUTHORIZER].includes(text.trim())) return text.trim();
    throw invalid(name, text, `Only ${STANDARD_AUTHORIZER} is supported`);
  },
  format: String,
};

/** The separator is a semicolon because the subjects of certificates contain commas. */
const PRINCIPALS: ConfigType<readonly string[]> = {
  kind: "string",
  allowed: "a semicolon-separated list of principals such as User:alice",
  parse: (name, text) => {
    const principals = text
      .split(";")
      .map((each) => each.trim())
      .filter((each) => each !== "");
    if (principals.every((principal) => principal.includes(":"))) return principals;
    throw invalid(name, text, "Each principal must include its type, as in User:alice");
  },
  format: (principals) => principals.join(";"),
};

export const AUTHORIZER_KEYS = {
  "authorizer.class.name": {
    ...string("", "Enables ACLs. If empty, every client of this broker may do everything."),
    type: AUTHORIZER_CLASS,
  },
  // KafkaConfig does not define the next two, so DescribeConfigs lists them only if they are set.
  "super.users": internal({
    ...string("", "The principals that may do everything, whatever the ACLs say."),
    type: PRINCIPALS,
  }),
  "allow.everyone.if.no.acl.found": internal(
    boolean(
      false,
      "Whether every client may access a resource that has no ACLs. By default only super users may.",
    ),
  ),
} as const;

/** Whether a broker enforces ACLs. */
export function hasAuthorizer(config: { readonly "authorizer.class.name": string }): boolean {
  return config["authorizer.class.name"] !== "";
}
