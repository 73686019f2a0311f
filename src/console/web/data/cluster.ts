import { createContext } from "preact";
import { useContext } from "preact/hooks";
import type { Overview, Sampled, Session } from "../../api/types.ts";

/** The cluster state that all pages share. */
export interface Cluster extends Session, Sampled<Overview> {
  /** Whether the console's server does not respond, so that even the nodes' states are unknown. */
  readonly isServerLost: boolean;
}

export const ClusterContext = createContext<Cluster | null>(null);

export function useCluster(): Cluster {
  const cluster = useContext(ClusterContext);
  if (cluster === null) throw new Error("A page was rendered outside the app");
  return cluster;
}

/** Whether a value that was current in its response still is. During an outage, which a banner explains, none is. */
export function useIsCurrent({ isCurrent }: { readonly isCurrent: boolean }): boolean {
  return useCluster().outage === null && isCurrent;
}

/** Returns the cluster's state. While the server does not respond, its last overview says nothing about the present. */
export function clusterOf(
  session: Session,
  overview: Sampled<Overview>,
  error: Error | null,
): Cluster {
  if (error === null) return { ...session, ...overview, isServerLost: false };
  const explanation = [
    "Connection lost. Reconnecting…",
    error.message,
    "If the cluster was closed, start it again and open its new address.",
  ];
  return {
    ...session,
    ...overview,
    connection: { ...overview.connection, problem: null },
    outage: { isQuorumLost: false, explanation },
    quorum: null,
    topicCount: null,
    partitionCount: null,
    problemCounts: null,
    groupCount: null,
    openTransactionCount: null,
    isServerLost: true,
  };
}
