// The runtime form of security.ts.
import * as z from "zod";
import { input, oneOf } from "../../../base/schema-builders.ts";
import { ACL_OPERATIONS, SASL_MECHANISMS, SUPERVISOR_USER } from "./security-names.ts";
import { TLS_SYNONYMS } from "../../../client/validate.ts";

const name = z.string().min(1);
const mechanism = oneOf("mechanism", SASL_MECHANISMS);

/** A user name is also a file name, a JAAS option and a certificate's common name. */
const userName = z
  .string()
  .regex(/^\w[\w.-]{0,63}$/, "a user name must have 1 to 64 letters, digits, _, . or -")
  .refine((text) => text !== SUPERVISOR_USER, "this user name is reserved");

const password = z
  .string()
  .regex(/^\P{Cc}{1,1000}$/u, "a password must have 1 to 1000 printable characters");

export const acl = input({
  user: name
    .refine((text) => !text.startsWith("User:"), 'omit the prefix "User:"')
    .describe("The user, or * for all"),
  operations: z.array(oneOf("operation", ACL_OPERATIONS)).min(1).describe("The ACL's operations"),
  topic: name.optional().describe("On this topic, or * for all"),
  group: name.optional().describe("On this consumer group, or * for all"),
  transactionalId: name.optional().describe("On this transactional id, or * for all"),
  cluster: z.boolean().optional().describe("On the cluster"),
  prefixed: z.boolean().optional().describe("Whether the resource names are prefixes"),
  deny: z.boolean().optional().describe("Whether the ACL denies the operations"),
}).refine(
  ({ topic, group, transactionalId, cluster }) =>
    (topic ?? group ?? transactionalId) !== undefined || cluster === true,
  "missing resource; set topic, group, transactionalId or cluster",
);

export const securityOptions = input(
  {
    tls: z.literal([true, false, "mutual"], 'must be true, false or "mutual"').optional(),
    sasl: mechanism.optional(),
    users: z
      .union(
        [z.array(userName), z.record(userName, password)],
        "must be a list of user names, or passwords by user name",
      )
      .refine((users) => Object.keys(users).length > 0, "must have at least one user")
      .optional(),
    acls: z.array(acl).optional(),
  },
  TLS_SYNONYMS,
).refine(
  ({ tls, sasl, users, acls }) =>
    (users ?? acls) === undefined || sasl !== undefined || tls === "mutual",
  'users and acls need clients that authenticate; set sasl, or set tls to "mutual"',
);

export const securityInfo = z.object({
  protocol: z.enum(["PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"]),
  mechanism: mechanism.nullable(),
  users: z.array(z.string()),
});

export const identity = z.object({ cert: z.string(), key: z.string() });

export const userCredentials = z.object({
  name,
  password: z.string(),
  identity: identity.nullable(),
});
