import { randomBytes } from "node:crypto";
import { APIS } from "../../../../protocol/apis.ts";
import { errorName } from "../../../../protocol/errors/kafka-error.ts";
import { generateSalt } from "../../../../server/config/scram.ts";
import type { AclBinding } from "../../../../server/security/acl/binding.ts";
import type { UserCredentials } from "../../../control/api/security.ts";
import {
  MIN_SCRAM_ITERATIONS,
  saltPassword,
  SCRAM,
  type ScramMechanism,
} from "../../../../client/sasl.ts";
import { ANY_ACL, filterOf } from "../../security/acls.ts";
import type { Admin } from "./admin.ts";

// The Kafka requests for ACLs and SCRAM credentials. Each is idempotent, so that Admin can retry it.

export async function describeAcls(admin: Admin): Promise<readonly AclBinding[]> {
  await admin.waitForMetadata();
  const { resources } = await admin.call(APIS.describeAcls, 3, ANY_ACL, (response) => [response]);
  return resources.flatMap(({ acls, ...pattern }) =>
    acls.map((entry) => ({ ...pattern, ...entry })),
  );
}

export async function createAcls(admin: Admin, bindings: readonly AclBinding[]): Promise<void> {
  const creations = bindings.map((binding) => ({
    resourcePatternType: binding.patternType,
    ...binding,
  }));
  await admin.call(APIS.createAcls, 3, { creations }, ({ results }) => results);
}

export async function deleteAcls(admin: Admin, bindings: readonly AclBinding[]): Promise<void> {
  if (bindings.length === 0) return;
  await admin.call(
    APIS.deleteAcls,
    3,
    { filters: bindings.map(filterOf) },
    ({ filterResults }) => filterResults,
  );
}

/** Gives these users a credential for the mechanism, and deletes those of all others. */
export async function replaceScramUsers(
  admin: Admin,
  mechanism: ScramMechanism,
  users: readonly UserCredentials[],
): Promise<void> {
  const { code } = SCRAM[mechanism];
  const existing = await admin.call(
    APIS.describeUserScramCredentials,
    0,
    { users: null },
    (response) => [response],
  );
  const deletions = existing.results
    .filter(({ user }) => users.every(({ name }) => name !== user))
    .filter(({ credentialInfos }) => credentialInfos.some((each) => each.mechanism === code))
    .map(({ user }) => ({ name: user, mechanism: code }));
  const upsertions = await Promise.all(
    users.map(async ({ name, password }) => {
      const salting = {
        salt: generateSalt({ bytes: randomBytes }),
        iterations: MIN_SCRAM_ITERATIONS,
      };
      const saltedPassword = await saltPassword(mechanism, password, salting);
      return { name, mechanism: code, saltedPassword, ...salting };
    }),
  );
  // An earlier attempt that got no response may have deleted a credential.
  await admin.call(APIS.alterUserScramCredentials, 0, { deletions, upsertions }, ({ results }) =>
    results.filter(({ errorCode }) => errorName(errorCode) !== "RESOURCE_NOT_FOUND"),
  );
}
