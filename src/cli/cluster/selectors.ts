import type { NodeSelector } from "../../faults/model/faults.ts";

export const NODES_HELP = `
A node is an id such as 2, or all, controller, leader:TOPIC/PARTITION, coordinator:GROUP
or transaction-coordinator:TRANSACTIONAL_ID.`;

/** Converts an argument to a node selector. */
export function selectorOf(text: string): NodeSelector {
  // The cluster validates selectors, and its error lists the valid forms.
  return /^\d+$/.test(text) ? Number(text) : (text as NodeSelector);
}
