import { APIS } from "../../../protocol/apis.ts";
import { handlerFor, type TypedApiHandler } from "../api-handler.ts";
import type { MetadataManager } from "../../lifecycle/metadata-manager.ts";
import { REMOVE_RAFT_VOTER } from "../../controller/quorum-commands.ts";
import { QUORUM_TIMEOUT_MS, validateVoterRequest } from "./raft-voters.ts";
import { ON_CONTROLLER } from "../authorization.ts";

// RemoveRaftVoter, version 0 (KIP-853): removes a controller from the voter set. It keeps
// replicating the metadata log as an observer.

export function removeRaftVoterHandler(dependencies: {
  readonly metadata: Pick<MetadataManager, "execute">;
  readonly clusterId: string;
}): TypedApiHandler<typeof APIS.removeRaftVoter.request, typeof APIS.removeRaftVoter.response> {
  return handlerFor(APIS.removeRaftVoter, ON_CONTROLLER, (request, context) => {
    const problem = validateVoterRequest(request, dependencies.clusterId);
    if (problem !== null) return problem;
    return dependencies.metadata.execute(REMOVE_RAFT_VOTER, request, QUORUM_TIMEOUT_MS, context);
  });
}
