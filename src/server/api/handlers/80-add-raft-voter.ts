import { ZERO_UUID } from "../../../base/ids.ts";
import { APIS } from "../../../protocol/apis.ts";
import { handlerFor, type TypedApiHandler } from "../api-handler.ts";
import type { MetadataManager } from "../../lifecycle/metadata-manager.ts";
import { ADD_RAFT_VOTER } from "../../controller/quorum-commands.ts";
import { validateVoterRequest, voterErrorResponse } from "./raft-voters.ts";
import { ON_CONTROLLER } from "../authorization.ts";

// AddRaftVoter, versions 0-1 (KIP-853): promotes a controller from observer to voter. v1 lets the
// client skip waiting for the commit (KIP-1186), but this handler always waits.

export function addRaftVoterHandler(dependencies: {
  readonly metadata: Pick<MetadataManager, "execute">;
  readonly clusterId: string;
}): TypedApiHandler<typeof APIS.addRaftVoter.request, typeof APIS.addRaftVoter.response> {
  return handlerFor(APIS.addRaftVoter, ON_CONTROLLER, (request, context) => {
    const { voterDirectoryId, listeners, timeoutMs } = request;
    const problem = validateVoterRequest(request, dependencies.clusterId);
    if (problem !== null) return problem;
    if (listeners.length === 0 || voterDirectoryId === ZERO_UUID) {
      return voterErrorResponse(
        "INVALID_REQUEST",
        "The new voter must have a directory id and at least one endpoint",
      );
    }
    return dependencies.metadata.execute(ADD_RAFT_VOTER, request, timeoutMs, context);
  });
}
