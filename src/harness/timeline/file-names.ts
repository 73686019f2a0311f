/** One process of a node. Process ids count the starts of all nodes of a cluster. */
export interface ProcessId {
  readonly nodeId: number;
  readonly processId: number;
}

/** Returns the name of one of a process's two ledger files, such as `node-2.5.events`. */
export function ledgerFileName(process: ProcessId, kind: "events" | "metadata"): string {
  return `node-${process.nodeId}.${process.processId}.${kind}`;
}

/** Returns the process that has written a file, or null if it is not a ledger file. */
export function parseLedgerFileName(name: string): ProcessId | null {
  const match = /^node-(\d+)\.(\d+)\.(events|metadata)$/.exec(name);
  return match && { nodeId: Number(match[1]), processId: Number(match[2]) };
}
