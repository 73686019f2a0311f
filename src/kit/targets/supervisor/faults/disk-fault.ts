import type { DiskFaultRule } from "../../../../faults/model/disk-faults.ts";
import { parseFaultRule } from "../../../../storage/disk/fault-file.ts";
import { FaultRuleError } from "../../../../storage/disk/fault-rules.ts";
import { ClusterError } from "../../../../client/errors.ts";
import type { InjectedFault } from "./fault-registry.ts";
import type { HoldfastNode } from "../../holdfast/node.ts";

/** Creates a disk fault for the FaultRegistry. Throws ClusterError if the node cannot apply the rule. */
export function diskFault(faultId: number, node: HoldfastNode, rule: DiskFaultRule): InjectedFault {
  const { times, at } = parse(rule);
  if (at === "device" && !node.emulatesPageCache) {
    throw new ClusterError(
      "INVALID_STATE",
      `Cannot inject a fault below the page cache of node ${node.id}, because it has ` +
        'holdfast.disk.page.cache=os. Remove that config, or use at: "call".',
    );
  }
  /** Returns the part of the rule that earlier processes of the node have not used up. */
  const remainderAfter = (hits: number): DiskFaultRule => {
    if (hits === 0) return rule;
    return times === Infinity ? { ...rule, after: 0 } : { ...rule, after: 0, times: times - hits };
  };
  return {
    nodes: [node],
    describe: (hits) => ({ id: faultId, hits, kind: "disk", node: node.id, rule }),
    install: (_node, hits) => {
      if (hits < times) node.send("addDiskFault", { faultId, rule: remainderAfter(hits) });
    },
    uninstall: () => node.send("removeDiskFault", { faultId }),
  };
}

function parse(rule: DiskFaultRule) {
  try {
    // The round trip drops properties that are undefined, as the IPC channel will.
    return parseFaultRule(JSON.parse(JSON.stringify(rule)), "injectDiskFault");
  } catch (error) {
    if (!(error instanceof FaultRuleError)) throw error;
    throw new ClusterError("INVALID_ARGUMENT", error.message);
  }
}
