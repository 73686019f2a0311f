import type { Uuid } from "../../base/ids.ts";
import { randomUuid } from "../../base/random.ts";
import { APIS } from "../../protocol/apis.ts";
import { KafkaError } from "../../protocol/errors/kafka-error.ts";
import {
  type AclBinding,
  matchesFilter,
  patternKey,
  validateBinding,
  validateFilter,
} from "../security/acl/binding.ts";
import { command } from "./commands.ts";
import {
  apiError,
  errorFields,
  MAX_RECORDS_PER_REQUEST,
  metadataRecord,
} from "./core/controller.ts";
import { fitsOneBatch } from "./core/record-batches.ts";

/** Max product of a DeleteAcls request's filters and the ACLs that each is compared with. */
const MAX_COMPARISONS = 25_000_000;
/** Kafka's message for a subnet (KIP-1276) at the metadata version that Holdfast reports. */
const NO_SUBNETS = "CIDR-based ACL host patterns require metadata version 4.4-IV1 or higher.";

/**
 * The CreateAcls command. The valid ACLs are created atomically, so that an Allow never takes effect
 * without the Deny beside it. Creating an ACL that exists succeeds and changes nothing.
 */
export const CREATE_ACLS = command(APIS.createAcls, {
  requires: "Alter",
  decide:
    ({ creations }, { random }) =>
    (image) => {
      const existing = new Set(Array.from(image.acls.values(), bindingKey));
      const records: Buffer[] = [];
      const results = creations.map(({ resourcePatternType: patternType, ...rest }) => {
        const acl = { patternType, ...rest };
        const problem = validateBinding(acl);
        if (problem !== null) return invalidRequest(problem);
        if (acl.host.includes("/")) return errorFields(apiError("UNSUPPORTED_VERSION", NO_SUBNETS));
        if (!existing.has(bindingKey(acl))) {
          existing.add(bindingKey(acl));
          records.push(metadataRecord("accessControlEntry", { id: randomUuid(random), ...acl }));
        }
        return errorFields();
      });
      if (!fitsOneBatch(records)) throw tooManyAcls();
      return { records, response: { throttleTimeMs: 0, results } };
    },
  errorResponse: ({ creations }, _response, error) => ({
    throttleTimeMs: 0,
    results: creations.map(() => errorFields(error)),
  }),
});

/** The DeleteAcls command. An ACL that matches several filters is listed in the result of each. */
export const DELETE_ACLS = command(APIS.deleteAcls, {
  requires: "Alter",
  decide:
    ({ filters }) =>
    (image) => {
      const acls = [...image.acls.values()];
      const maxFilters = Math.floor(MAX_COMPARISONS / acls.length);
      if (filters.length > maxFilters) {
        throw new KafkaError(
          "POLICY_VIOLATION",
          `With ${acls.length} ACLs, a request may have at most ${maxFilters} filters. Split it into several requests.`,
        );
      }
      const matchedIds: Uuid[] = [];
      const filterResults = filters.map((filter) => {
        const problem = validateFilter(filter);
        if (problem !== null) return { matchingAcls: [], ...invalidRequest(problem) };
        const matching = acls.filter((acl) => matchesFilter(filter, acl));
        if (matchedIds.length + matching.length > MAX_RECORDS_PER_REQUEST) throw tooManyAcls();
        matchedIds.push(...matching.map(({ id }) => id));
        const matchingAcls = matching.map((acl) => ({ ...acl, ...errorFields() }));
        return { matchingAcls, ...errorFields() };
      });
      const records = Array.from(new Set(matchedIds), (id) =>
        metadataRecord("removeAccessControlEntry", { id }),
      );
      return { records, response: { throttleTimeMs: 0, filterResults } };
    },
  errorResponse: ({ filters }, _response, error) => ({
    throttleTimeMs: 0,
    filterResults: filters.map(() => ({ matchingAcls: [], ...errorFields(error) })),
  }),
});

function bindingKey(acl: AclBinding): string {
  return JSON.stringify([
    patternKey(acl),
    acl.principal,
    acl.host,
    acl.operation,
    acl.permissionType,
  ]);
}

function invalidRequest(message: string) {
  return errorFields(apiError("INVALID_REQUEST", message));
}

function tooManyAcls(): KafkaError {
  return new KafkaError(
    "POLICY_VIOLATION",
    `The request is too large to take effect atomically (at most ${MAX_RECORDS_PER_REQUEST} ACLs). Split it into several requests.`,
  );
}
