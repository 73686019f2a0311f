import { ClusterError, messageOf } from "../../client/errors.ts";
import type { ClusterSpec } from "../control/api/types.ts";
import { checkPortIsFree, LOOPBACK, PortReservations } from "../targets/nodes/ports.ts";

const DEFAULT_NODE_COUNT = 3;

/** Rejects with INVALID_ARGUMENT if the cluster could not listen on a port that the options name. */
export async function checkPorts(spec: ClusterSpec): Promise<void> {
  const { basePort, host = LOOPBACK, nodes = DEFAULT_NODE_COUNT, control } = spec;
  const nodeCount = typeof nodes === "number" ? nodes : nodes.length;
  try {
    for (let index = 0; basePort !== undefined && index < nodeCount; index += 1)
      await new PortReservations(host).fixed(basePort, index);
    if (control?.port !== undefined) await checkPortIsFree(control.host ?? LOOPBACK, control.port);
  } catch (cause) {
    throw new ClusterError("INVALID_ARGUMENT", messageOf(cause), { cause });
  }
}
