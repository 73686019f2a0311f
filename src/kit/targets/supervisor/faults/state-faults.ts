import type { StateFault } from "../../../control/api/active-faults.ts";
import type { Acl } from "../../../control/api/security.ts";
import { sentenceOf } from "../../../../faults/table.ts";
import { HoldfastNode } from "../../holdfast/node.ts";
import type { SupervisedNode } from "../../nodes/node.ts";
import { CERTIFICATES } from "./security.ts";

/** Returns the faults in force in the order in which to end them: those that need a quorum come last. */
export function stateFaultsOf(
  all: readonly SupervisedNode[],
  acls: ReadonlyMap<string, Acl>,
): StateFault[] {
  const faults: StateFault[] = [];
  const add = (text: string, ...undo: StateFault["undo"]) => faults.push({ text, undo });
  for (const node of all) {
    const nodes = [node.id];
    if (node.state === "paused") add(node.describeState(), "resume", { nodes });
    if (node instanceof HoldfastNode) {
      const { id, clockSkewMs: ms, certificateKind: kind } = node;
      if (ms !== 0)
        add(`${sentenceOf("skew-clock", { nodes, ms })}.`, "skewClock", { nodes, ms: 0 });
      if (kind !== "valid")
        add(`Node ${id} has ${CERTIFICATES[kind]}.`, "rotateCertificate", { nodes });
    }
    if (!node.hasProcess) add(node.describeState(), "start", { nodes, wait: false });
  }
  for (const { id, info, defaultAdvertisedAddress: usual } of all) {
    const text = `Node ${id} advertises ${info.advertisedAddress} instead of ${usual}.`;
    if ((info.advertisedAddress ?? usual) !== usual)
      add(text, "advertise", { addresses: { [id]: usual } });
  }
  for (const [text, acl] of acls) {
    if (acl.deny === true) add(`Added ACL: ${text}`, "revokeAcl", acl);
    else add(`Removed ACL: ${text}`, "grantAcl", acl);
  }
  return faults;
}
