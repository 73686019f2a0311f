import { pbkdf2 } from "node:crypto";
import { promisify } from "node:util";
import type { Random } from "../../base/random.ts";
import { APIS } from "../../protocol/apis.ts";
import type { AlterUserScramCredentialsRequest } from "../../protocol/messages/51-alter-user-scram-credentials.ts";
import {
  type BootstrapCredential,
  generateSalt,
  SCRAM_ITERATIONS,
  SCRAM_MECHANISMS,
  type ScramMechanism,
} from "../config/scram.ts";
import type { MetadataImage } from "../metadata/image.ts";
import { scramKeysOf } from "../security/sasl/scram.ts";
import { command } from "./commands.ts";
import {
  type ApiError,
  apiError,
  errorFields,
  MAX_RECORDS_PER_REQUEST,
  metadataRecord,
} from "./core/controller.ts";

type Deletion = AlterUserScramCredentialsRequest["deletions"][number];
type Upsertion = AlterUserScramCredentialsRequest["upsertions"][number];

/** Every node keeps every salt in memory, and sends it to unauthenticated clients. */
const MAX_SALT_BYTES = 1024;

const ALTERED_TWICE = apiError(
  "DUPLICATE_RESOURCE",
  "A user credential cannot be altered twice in the same request",
);
const TOO_MANY = apiError(
  "POLICY_VIOLATION",
  `Cannot alter more than ${MAX_RECORDS_PER_REQUEST} credentials in one request`,
);

/** The AlterUserScramCredentials command (KIP-554). Each user succeeds or fails separately. */
export const ALTER_USER_SCRAM_CREDENTIALS = command(APIS.alterUserScramCredentials, {
  requires: "Alter",
  decide: (request) => (image) => {
    const changes = [...request.deletions, ...request.upsertions];
    if (changes.length > MAX_RECORDS_PER_REQUEST) {
      return { records: [], response: rejectAll(request, TOO_MANY) };
    }
    const outcomes = new Map<string, Buffer | ApiError>();
    for (const change of changes) {
      const earlier = outcomes.get(change.name);
      if (earlier === undefined) outcomes.set(change.name, recordFor(change, image));
      else if (Buffer.isBuffer(earlier)) outcomes.set(change.name, ALTERED_TWICE);
    }
    const results = [...outcomes].map(([user, outcome]) => ({
      user,
      ...errorFields(Buffer.isBuffer(outcome) ? null : outcome),
    }));
    const records = [...outcomes.values()].filter((outcome) => Buffer.isBuffer(outcome));
    return { records, response: { throttleTimeMs: 0, results } };
  },
  errorResponse: (request, response, error) => {
    if (response === null) return rejectAll(request, error);
    const results = response.results.map((each) =>
      each.errorCode === 0 ? { user: each.user, ...errorFields(error) } : each,
    );
    return { throttleTimeMs: 0, results };
  },
});

/**
 * Derives the records of the credentials with which a new cluster starts. This is the broker's only
 * use of PBKDF2. It runs on the thread pool without a port, because simulated clusters have no users.
 */
export function bootstrapCredentialRecords(
  credentials: readonly BootstrapCredential[],
  random: Random,
): Promise<Buffer[]> {
  const records = credentials.map(async ({ mechanism, name, iterations, secret, ...given }) => {
    const { keyBytes, digest } = mechanism;
    const salt = given.salt ?? generateSalt(random);
    const saltedPassword =
      secret.kind === "salted"
        ? secret.saltedPassword
        : await promisify(pbkdf2)(secret.password, salt, iterations, keyBytes, digest);
    return credentialRecord(mechanism, { name, iterations, salt, saltedPassword });
  });
  return Promise.all(records);
}

function recordFor(change: Deletion | Upsertion, image: MetadataImage): Buffer | ApiError {
  if (change.name === "") return unacceptable("Username must not be empty");
  const mechanism = SCRAM_MECHANISMS.find(({ id }) => id === change.mechanism);
  if (mechanism === undefined) {
    return apiError("UNSUPPORTED_SASL_MECHANISM", "Unknown SCRAM mechanism");
  }
  if ("salt" in change) return validateUpsertion(change) ?? credentialRecord(mechanism, change);
  return image.scramCredentials.get(change.name)?.has(mechanism.id) === true
    ? metadataRecord("removeUserScramCredential", { name: change.name, mechanism: mechanism.id })
    : apiError("RESOURCE_NOT_FOUND", "Attempt to delete a user credential that does not exist");
}

function validateUpsertion({ iterations, salt, saltedPassword }: Upsertion): ApiError | null {
  if (iterations < SCRAM_ITERATIONS.min) return unacceptable("Too few iterations");
  if (iterations > SCRAM_ITERATIONS.max) return unacceptable("Too many iterations");
  if (salt.length > MAX_SALT_BYTES) return unacceptable(`Salt exceeds ${MAX_SALT_BYTES} bytes`);
  return saltedPassword.length === 0 ? unacceptable("Salted password must not be empty") : null;
}

function credentialRecord(
  mechanism: ScramMechanism,
  { name, salt, iterations, saltedPassword }: Omit<Upsertion, "mechanism">,
): Buffer {
  const keys = scramKeysOf(mechanism, saltedPassword);
  const record = { name, mechanism: mechanism.id, salt, iterations, ...keys };
  return metadataRecord("userScramCredential", record);
}

function rejectAll({ deletions, upsertions }: AlterUserScramCredentialsRequest, error: ApiError) {
  const users = new Set([...deletions, ...upsertions].map(({ name }) => name));
  return {
    throttleTimeMs: 0,
    results: [...users].map((user) => ({ user, ...errorFields(error) })),
  };
}

function unacceptable(message: string): ApiError {
  return apiError("UNACCEPTABLE_CREDENTIAL", message);
}
