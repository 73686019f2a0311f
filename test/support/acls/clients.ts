import { expect } from "vitest";
import { ANY_ACL } from "../../../src/kit/targets/security/acls.ts";
import type { Connection } from "../../../src/client/connection.ts";
import { APIS } from "../../../src/protocol/apis.ts";
import { errorName } from "../../../src/protocol/errors/kafka-error.ts";
import { STANDARD_AUTHORIZER } from "../../../src/server/config/keys-authorizer.ts";
import {
  CLUSTER_NAME,
  OPERATIONS,
  PATTERN_TYPES,
  PERMISSION_TYPES,
  RESOURCE_TYPES,
  type ResourceType,
} from "../../../src/server/security/acl/binding.ts";
import type { CreateAclsRequest } from "../../../src/protocol/messages/30-create-acls.ts";

/** A real or a simulated connection. */
export type Client = Pick<Connection, "request">;

type Creation = CreateAclsRequest["creations"][number];

export type Right = `${keyof typeof OPERATIONS} ${ResourceType}`;

/** The config of a broker on which PLAINTEXT clients are super users, and `users` log in with PLAIN. */
export function aclConfig(users: readonly string[]): Record<string, string> {
  const passwords = users.map((user) => `user_${user}="secret"`).join(" ");
  return {
    "authorizer.class.name": STANDARD_AUTHORIZER,
    "super.users": "User:ANONYMOUS",
    "sasl.enabled.mechanisms": "PLAIN",
    "listener.name.sasl_plaintext.plain.sasl.jaas.config": `org.apache.kafka.common.security.plain.PlainLoginModule required ${passwords};`,
    "offsets.topic.num.partitions": "1",
    "offsets.topic.replication.factor": "1",
    "transaction.state.log.num.partitions": "1",
    "transaction.state.log.replication.factor": "1",
    "transaction.state.log.min.isr": "1",
    "log.retention.ms": "-1",
  };
}

export async function logIn<C extends Client>(client: C, user: string): Promise<C> {
  await client.request(APIS.saslHandshake, 1, { mechanism: "PLAIN" });
  const authBytes = Buffer.from(`\0${user}\0secret`);
  expect(errorsIn(await client.request(APIS.saslAuthenticate, 2, { authBytes }))).toEqual([]);
  return client;
}

/** Returns the entry of a CreateAcls request that gives a user a right. */
export function allow(user: string, right: Right, name = "*"): Creation {
  const [operation, type] = right.split(" ") as [keyof typeof OPERATIONS, ResourceType];
  return {
    resourceType: RESOURCE_TYPES[type],
    resourceName: type === "Cluster" ? CLUSTER_NAME : name,
    resourcePatternType: PATTERN_TYPES.Literal,
    principal: `User:${user}`,
    host: "*",
    operation: OPERATIONS[operation],
    permissionType: PERMISSION_TYPES.Allow,
  };
}

export async function grant(admin: Client, ...creations: Creation[]): Promise<void> {
  expect(errorsIn(await admin.request(APIS.createAcls, 3, { creations }))).toEqual([]);
}

export async function revokeAll(admin: Client): Promise<void> {
  expect(errorsIn(await admin.request(APIS.deleteAcls, 3, { filters: [ANY_ACL] }))).toEqual([]);
}

/** Lists the errors at any depth of a response, in order. */
export function errorsIn(response: unknown): string[] {
  if (typeof response !== "object" || response === null || Buffer.isBuffer(response)) return [];
  return Object.entries(response).flatMap(([field, value]) =>
    /errorCode$/i.test(field) && value !== 0 ? errorName(value as number) : errorsIn(value),
  );
}

export function denialsIn(response: unknown): string[] {
  return errorsIn(response).filter((error) => error.endsWith("_AUTHORIZATION_FAILED"));
}
