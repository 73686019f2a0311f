import { existsSync } from "node:fs";
import { randomUuid, SystemRandom } from "../../../base/random.ts";
import { ClusterError } from "../../../client/errors.ts";
import { DEFAULT_NODE_COUNT } from "../../control/api/schemas.ts";
import type {
  ClusterProfile,
  ClusterSpec,
  NodeOptions,
  NodeRole,
} from "../../control/api/types.ts";
import type { ClusterSecurity } from "../security/cluster-security.ts";
import { securityFilesOf } from "../security/files.ts";
import type { DataDirectory, Manifest } from "./data-directory.ts";
import { checkNamesAreFree } from "./data-files.ts";
import type { NodePorts, PortReservations } from "./ports.ts";

const ROLES: readonly NodeRole[] = ["broker", "controller"];
/** Each node is a process of about 100 MB, so a mistyped count must not reach `spawn`. */
const MAX_NODE_COUNT = 50;

/** The properties of a node that are fixed for the life of the cluster, except for its client port. */
export interface NodeLayout {
  readonly id: number;
  readonly roles: readonly NodeRole[];
  readonly ports: NodePorts;
  readonly options: Pick<NodeOptions, "rack" | "config">;
}

/** The properties of the whole cluster that are fixed for its life. */
export interface ClusterLayout {
  readonly clusterId: string;
  readonly dataDir: string;
  readonly profile: ClusterProfile;
  /** The address to which the client and admin ports are bound. */
  readonly host: string;
  readonly nodes: readonly NodeLayout[];
  /** Null for a plaintext cluster. */
  readonly security: ClusterSecurity | null;
}

type NodeShape = Pick<NodeLayout, "id" | "roles">;

/**
 * Decides the ids, roles and ports of the nodes, and records them in the data directory. A directory
 * that already holds a cluster supplies the cluster id, the defaults for `profile`, `nodes` and `security`,
 * and the ports if they are free. Rejects with ClusterError.
 */
export async function planCluster(
  {
    directory,
    ports,
    host,
  }: {
    readonly directory: DataDirectory;
    readonly ports: PortReservations;
    readonly host: string;
  },
  spec: ClusterSpec & Pick<Manifest, "target">,
): Promise<ClusterLayout> {
  const earlier = directory.readManifest();
  if (earlier === null) checkNamesAreFree(directory.path);
  const { profile, shapes } = requestedOrEarlier(spec, earlier);
  const { target } = spec;
  if (earlier !== null) checkIsSameCluster(directory, earlier, { target, profile }, shapes);
  const nodes: NodeLayout[] = [];
  for (const [index, { id, roles }] of shapes.entries()) {
    const reserving =
      spec.basePort === undefined
        ? ports.reserve(earlier?.nodes.find((node) => node.id === id)?.port)
        : ports.fixed(spec.basePort, index);
    nodes.push({ id, roles, ports: await reserving, options: optionsAt(spec, index) });
  }
  const clusterId = earlier?.clusterId ?? randomUuid(new SystemRandom());
  directory.writeManifest({
    target,
    profile,
    clusterId,
    nodes: nodes.map((node) => ({ id: node.id, roles: [...node.roles], port: node.ports.client })),
  });
  return {
    clusterId,
    dataDir: directory.path,
    profile,
    host,
    nodes,
    security: await openSecurity(directory.path, spec),
  };
}

/** Returns the profile and the nodes of the spec. Each defaults to that of the earlier cluster. */
function requestedOrEarlier(
  { profile, nodes }: ClusterSpec,
  earlier: Manifest | null,
): { profile: ClusterProfile; shapes: readonly NodeShape[] } {
  return {
    profile: profile ?? earlier?.profile ?? "kafka",
    shapes: shapesOf(nodes ?? earlier?.nodes ?? DEFAULT_NODE_COUNT),
  };
}

function checkIsSameCluster(
  directory: DataDirectory,
  earlier: Manifest,
  requested: Pick<Manifest, "target" | "profile">,
  shapes: readonly NodeShape[],
): void {
  // The metadata log keeps the min ISR of the first profile, which would override that of another.
  for (const key of ["target", "profile"] as const) {
    if (earlier[key] === requested[key]) continue;
    throw new ClusterError(
      "START_FAILED",
      `The data directory ${directory.path} holds a cluster of the ${key} ${earlier[key]}, ` +
        `but the ${key} ${requested[key]} was requested. Request the same ${key}, or choose another directory.`,
    );
  }
  if (describe(earlier.nodes) !== describe(shapes)) {
    throw new ClusterError(
      "START_FAILED",
      `The data directory ${directory.path} holds a cluster with the nodes ${describe(earlier.nodes)}, ` +
        `but the nodes ${describe(shapes)} were requested. Request the same nodes, or choose another directory.`,
    );
  }
}

function optionsAt({ nodes }: ClusterSpec, index: number): NodeOptions {
  return (typeof nodes === "object" && nodes[index]) || {};
}

async function openSecurity(
  dataDir: string,
  { security }: ClusterSpec,
): Promise<ClusterLayout["security"]> {
  if (security === undefined && !existsSync(securityFilesOf(dataDir).secrets)) return null;
  // Imported lazily, so that a plaintext cluster does not load the libraries for certificates and tokens.
  const { ClusterSecurity } = await import("../security/cluster-security.ts");
  return ClusterSecurity.open(dataDir, security);
}

function shapesOf(nodes: number | readonly NodeOptions[]): readonly NodeShape[] {
  const length = typeof nodes === "number" ? nodes : nodes.length;
  if (length > MAX_NODE_COUNT) throw invalid(`the max is ${MAX_NODE_COUNT}, but got ${length}`);
  const list = typeof nodes === "number" ? Array.from({ length }, (): NodeOptions => ({})) : nodes;
  const shapes = list.map(({ id, roles = ROLES }, index) => ({
    id: id ?? index + 1,
    roles: ROLES.filter((role) => roles.includes(role)),
  }));
  const ids = shapes.map(({ id }) => id);
  const repeated = ids.find((id, index) => ids.indexOf(id) !== index);
  if (repeated !== undefined) throw invalid(`two nodes have the id ${repeated}`);
  const missing = ROLES.find((role) => shapes.every(({ roles }) => !roles.includes(role)));
  if (missing !== undefined) throw invalid(`at least one node must have the role ${missing}`);
  return shapes;
}

function describe(nodes: readonly NodeShape[]): string {
  return nodes
    .toSorted((a, b) => a.id - b.id)
    .map(({ id, roles }) => (roles.length === ROLES.length ? id : `${id} (${roles.join()} only)`))
    .join(", ");
}

function invalid(reason: string): ClusterError {
  return new ClusterError("INVALID_ARGUMENT", `startCluster: nodes: ${reason}`);
}
