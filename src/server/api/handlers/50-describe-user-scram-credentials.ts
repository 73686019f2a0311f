import { APIS } from "../../../protocol/apis.ts";
import { errorCode, type ErrorName } from "../../../protocol/errors/kafka-error.ts";
import type { MetadataManager } from "../../lifecycle/metadata-manager.ts";
import { type ApiHandler, handlerFor } from "../api-handler.ts";

// DescribeUserScramCredentials, version 0 (KIP-554): lists the mechanisms and iteration counts of
// the given users, or of all users. Salts and keys are never returned.

const SUCCESS = { errorCode: errorCode("NONE"), errorMessage: "" };
const DUPLICATE = "Cannot describe SCRAM credentials for the same user twice in a single request";
const NOT_FOUND = "Attempt to describe a user credential that does not exist";

export function describeUserScramCredentialsHandler(dependencies: {
  readonly metadata: Pick<MetadataManager, "image">;
}): ApiHandler {
  return handlerFor(APIS.describeUserScramCredentials, { cluster: "Describe" }, ({ users }) => {
    const { scramCredentials } = dependencies.metadata.image;
    const requested = (users ?? []).map(({ name }) => name);
    const names = requested.length > 0 ? requested : [...scramCredentials.keys()];
    const results = [...Map.groupBy(names, (name) => name)].map(([user, mentions]) => {
      if (mentions.length > 1) return rejected(user, "DUPLICATE_RESOURCE", DUPLICATE);
      const credentials = scramCredentials.get(user);
      if (credentials === undefined) return rejected(user, "RESOURCE_NOT_FOUND", NOT_FOUND);
      const credentialInfos = [...credentials]
        .map(([mechanism, { iterations }]) => ({ mechanism, iterations }))
        .sort((a, b) => a.mechanism - b.mechanism);
      return { user, credentialInfos, ...SUCCESS };
    });
    return { throttleTimeMs: 0, results, ...SUCCESS };
  });
}

function rejected(user: string, error: ErrorName, message: string) {
  const errorMessage = `${message}: ${user}`;
  return { user, errorCode: errorCode(error), errorMessage, credentialInfos: [] };
}
