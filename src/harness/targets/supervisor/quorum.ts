// Explains a timeout in a cluster without an active controller. By default every broker is also a controller,
// so a test that kills two of three brokers also ends the quorum, and its wait sees only that nothing changes.
import type { LinkFault } from "../../control/api/types.ts";
import type { SupervisedNode } from "../nodes/node.ts";

type Voter = Pick<SupervisedNode, "id" | "state" | "isBroker">;

const SEPARATE_CONTROLLER =
  "To keep the quorum while brokers fail, use more nodes or a separate controller: " +
  'startCluster({ nodes: [{ roles: ["broker"] }, { roles: ["broker"] }, { roles: ["broker"] }, { roles: ["controller"] }] }).';

/**
 * Returns sentences that say why the voters have no active controller, and what to do.
 * `faults` are the sentences about the voters that are down and the links that are blocked.
 */
export function explainNoController(
  voters: readonly Voter[],
  links: readonly LinkFault[],
  faults: readonly string[],
): readonly string[] {
  const majority = Math.floor(voters.length / 2) + 1;
  const needs = `an election needs ${majority} of the nodes ${voters.map(({ id }) => id).join(", ")}`;
  const live = voters.filter(({ state }) => state === "running" || state === "starting");
  const canWin = (candidate: Voter): boolean =>
    live.filter(({ id }) => !isBlockedBetween(links, candidate.id, id)).length >= majority;
  if (live.some(canWin)) return [`No controller has been elected yet; ${needs}.`, ...faults];
  return [
    `The controller quorum is lost, so no leader or ISR can change; ${needs}.`,
    ...faults,
    "Start, resume or reconnect enough of these nodes.",
    ...(voters.some(({ isBroker }) => isBroker) ? [SEPARATE_CONTROLLER] : []),
  ];
}

/** Whether the traffic between two nodes is blocked in either direction. */
export function isBlockedBetween(links: readonly LinkFault[], a: number, b: number): boolean {
  return links.some(
    ({ from, to, isBlocked }) =>
      isBlocked && ((from === a && to === b) || (from === b && to === a)),
  );
}
