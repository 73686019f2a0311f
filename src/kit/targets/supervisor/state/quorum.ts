// Explains why a cluster has no active controller. By default every broker is also a controller,
// so a test that kills two of three brokers also ends the quorum, and its wait sees only that nothing changes.
import type { LinkFault } from "../../../control/api/types.ts";
import type { SupervisedNode } from "../../nodes/node.ts";

type Voter = Pick<SupervisedNode, "id" | "state" | "isBroker">;

const SEPARATE_CONTROLLER =
  'To keep the quorum while brokers fail, use a cluster with more nodes, or with a separate controller: a node whose only role is "controller".';

const NEW_CLUSTER = "To go on with an empty cluster, wipe all nodes, and then start them together.";

const START_TOGETHER = "Start several with one call, or concurrently.";

/** The sentences of `explainNoController` that concern only the set-up and the code of a test. */
export const ADVICE_FOR_CODE: readonly string[] = [START_TOGETHER, SEPARATE_CONTROLLER];

/** Returns the voters that can win an election. If there is none, the quorum is lost until the test acts. */
export function electableAmong(
  voters: readonly Voter[],
  links: readonly LinkFault[],
  formerVoterIds: readonly number[],
): readonly Voter[] {
  const live = voters.filter((voter) => isLive(voter) && !formerVoterIds.includes(voter.id));
  return live.filter(
    (candidate) =>
      live.filter(({ id }) => !isBlockedBetween(links, candidate.id, id)).length >=
      majorityOf(voters),
  );
}

/**
 * Returns sentences that say why the voters have no active controller, and what to do.
 * `faults` are the sentences about the voters that are down and the links that are blocked.
 */
export function explainNoController(
  voters: readonly Voter[],
  links: readonly LinkFault[],
  faults: readonly string[],
  formerVoterIds: readonly number[] = [],
): readonly string[] {
  const majority = majorityOf(voters);
  const needs = `an election needs ${majority} of the nodes ${voters.map(({ id }) => id).join(", ")}`;
  if (electableAmong(voters, links, formerVoterIds).length > 0)
    return [`No controller has been elected yet; ${needs}.`, ...faults];
  const wipes = formerVoterIds.map(
    (id) => `Node ${id} has lost its vote with its disk, until a majority admits it again.`,
  );
  const alternative = voters.some(({ isBroker }) => isBroker) ? [SEPARATE_CONTROLLER] : [];
  if (voters.length - formerVoterIds.length < majority) {
    const loss = `The controller quorum cannot recover, because too many of its disks were wiped; ${needs}.`;
    return [loss, ...wipes, NEW_CLUSTER, ...alternative];
  }
  return [
    `The controller quorum is lost, so no leader or ISR can change; ${needs}.`,
    ...faults,
    ...wipes,
    "Start, resume or reconnect enough of these nodes.",
    START_TOGETHER,
    ...alternative,
  ];
}

/** Returns the sentences about brokers that belong to a quorum that no longer exists, if there are any. */
export function explainStranded(brokerIds: readonly number[]): readonly string[] {
  if (brokerIds.length === 0) return [];
  return [
    "The disks of all controllers were wiped, and a broker with the old metadata does not join their new quorum. " +
      `To go on with an empty cluster, also wipe and start node ${brokerIds.join(", ")}.`,
  ];
}

/** Returns a sentence that lists the blocked links, if there are any. */
export function describeBlockedLinks(links: readonly LinkFault[]): readonly string[] {
  const blocked = links.filter(({ isBlocked }) => isBlocked);
  const directions = blocked.map(({ from, to }) => `${from} to ${to}`).join(", ");
  return blocked.length === 0 ? [] : [`Traffic between nodes is blocked: ${directions}.`];
}

export function majorityOf(voters: readonly unknown[]): number {
  return Math.floor(voters.length / 2) + 1;
}

/** Whether the node runs, or will without a further call. */
export function isLive({ state }: Pick<SupervisedNode, "state">): boolean {
  return state === "running" || state === "starting";
}

/** Whether the traffic between two nodes is blocked in either direction. */
export function isBlockedBetween(links: readonly LinkFault[], a: number, b: number): boolean {
  return links.some(
    ({ from, to, isBlocked }) =>
      isBlocked && ((from === a && to === b) || (from === b && to === a)),
  );
}
