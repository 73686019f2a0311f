import type { LogDirectoryState } from "../../storage/manager/log-manager.ts";
import type { MetadataImage } from "../metadata/image.ts";

/** The result of one readiness check. The node is ready when all of them pass. */
export interface HealthCheck {
  readonly name: string;
  readonly isHealthy: boolean;
  /** A sentence that explains the result. */
  readonly detail: string;
}

/**
 * Evaluates the node's readiness checks: listeners, registration (or quorum, on a controller-only
 * node) and log directories.
 */
export function healthChecks(parts: {
  readonly isServing: boolean;
  readonly isStopping: boolean;
  readonly directories: readonly LogDirectoryState[];
  readonly image: MetadataImage | null;
  /** The id of the active controller, or null if this node knows of none. */
  readonly controllerId: number | null;
  /** Whether the broker is too far behind the metadata log to trust `image`. */
  readonly isMetadataStale: boolean;
  readonly nodeId: number;
  readonly isBroker: boolean;
}): readonly HealthCheck[] {
  const { isServing, isStopping, directories } = parts;
  const offline = directories.filter(({ isOnline }) => !isOnline).map(({ path }) => path);
  return [
    {
      name: "listeners",
      isHealthy: isServing && !isStopping,
      detail: isStopping
        ? "The broker is shutting down."
        : isServing
          ? "The broker is serving requests."
          : "The broker is starting.",
    },
    parts.isBroker ? registrationCheck(parts) : quorumCheck(parts.controllerId),
    {
      // The node can keep serving as long as one directory is online.
      name: "log-directories",
      isHealthy: offline.length < directories.length,
      detail:
        offline.length === 0
          ? "All log directories are online."
          : `Offline log directories: ${offline.join(", ")}.`,
    },
  ];
}

function registrationCheck({
  image,
  nodeId,
  isMetadataStale,
}: Parameters<typeof healthChecks>[0]): HealthCheck {
  if (isMetadataStale) {
    const detail =
      "The broker has fallen behind the metadata log, and its leader lease has expired.";
    return { name: "registration", isHealthy: false, detail };
  }
  const registration = image?.brokers.get(nodeId);
  return {
    name: "registration",
    isHealthy: registration?.isFenced === false,
    detail:
      registration === undefined
        ? "The broker has not registered with the controller yet."
        : registration.isFenced
          ? "The broker is fenced."
          : `The broker is registered with broker epoch ${registration.brokerEpoch}.`,
  };
}

/** The check for a controller-only node, which is ready once it knows the active controller. */
function quorumCheck(controllerId: number | null): HealthCheck {
  return {
    name: "quorum",
    isHealthy: controllerId !== null,
    detail:
      controllerId === null
        ? "No active controller is known."
        : `Node ${controllerId} is the active controller.`,
  };
}
