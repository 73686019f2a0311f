import { createContext } from "preact";
import { useContext } from "preact/hooks";
import type { Overview, Sampled, Session } from "../../api/types.ts";

/** The cluster state that all pages share. */
export interface Cluster extends Session, Sampled<Overview> {
  /** Whether the server or the brokers cannot be reached. A banner then explains it. */
  readonly isDisconnected: boolean;
}

export const ClusterContext = createContext<Cluster | null>(null);

export function useCluster(): Cluster {
  const cluster = useContext(ClusterContext);
  if (cluster === null) throw new Error("A page was rendered outside the app");
  return cluster;
}

/** Whether the partitions' leaders, ISRs and problems are current, and not only the last known. */
export function useIsHealthKnown(): boolean {
  return useCluster().problemCounts !== null;
}
