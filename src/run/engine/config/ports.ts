import { ClusterError, messageOf } from "../../../client/errors.ts";
import { brokersNamedBy } from "../../application/processes/spec.ts";
import type { ClusterSpec, NodeInfo } from "../../../kit/control/api/types.ts";
import { checkPortIsFree, LOOPBACK, PortReservations } from "../../../kit/targets/nodes/ports.ts";
import type { Description } from "./description.ts";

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

/**
 * Returns the id of the broker at the only address that a process has got, if there is such a process. The option
 * `basePort` is for a fixed address, which is the first broker's, unless the process has placeholders for the brokers.
 * The relay for containers passes over a node that is down.
 */
export function soleBootstrapNodeOf(
  { spec, application }: Pick<Description, "spec" | "application">,
  nodes: readonly Pick<NodeInfo, "id" | "roles">[],
): number | undefined {
  const brokers = nodes.filter(({ roles }) => roles.includes("broker"));
  for (const each of application.processes) {
    const named = brokersNamedBy(each, brokers.length);
    const [number, ...others] = named.length === 0 && spec.basePort !== undefined ? [1] : named;
    if (number !== undefined && others.length === 0) return brokers[number - 1]?.id;
  }
  return undefined;
}
