import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { ClusterClient } from "../../../client/cluster-client.ts";
import { ComposeStack } from "../../application/compose/stack.ts";
import { TIMES } from "../../../audit/checks/common/times.ts";
import { environmentOf, propertiesText } from "../../../kit/control/api/client-config.ts";
import type { Cluster } from "../../../kit/control/client/cluster.ts";
import { type OwnedCluster, startTarget } from "../../../kit/control/client/start-cluster.ts";
import { checkAims } from "../../../faults/selection.ts";
import { traitsOf } from "../../../timeline/target-traits.ts";
import { withFilePaths } from "../../../kit/targets/security/files.ts";
import { requestedStepsOf, type RunConfig } from "../config/config.ts";
import { checkPorts } from "../config/ports.ts";
import type { Reporters } from "./reporters.ts";
import { RunDirectory } from "../saved/run-directory.ts";

/** The cluster of a trial, and what else exists before the application starts. */
export interface TrialCluster {
  /** With what a Compose project has added. */
  readonly config: RunConfig;
  readonly owned: OwnedCluster;
  /** Null if the trial is not saved. */
  readonly directory: RunDirectory | null;
  /** The variables with which the application connects. */
  readonly clientEnvironment: Readonly<Record<string, string>>;
  /** Set if the application is a Compose project. */
  readonly stack: ComposeStack | undefined;
}

/** Starts a cluster, passes it to `use`, and closes it. */
export async function withTrialCluster<Result>(
  requested: RunConfig,
  reporters: Reporters,
  use: (cluster: TrialCluster) => Promise<Result>,
): Promise<Result> {
  const { application, spec, reportPath } = requested;
  requested.signal.throwIfAborted();
  await checkPorts(spec);
  const stack = application.compose === null ? undefined : await ComposeStack.load(requested);
  const directory =
    reportPath === undefined ? null : await RunDirectory.prepare(reportPath, requested);
  let owned: OwnedCluster | undefined;
  try {
    reporters.emit((each) => each.onPhase?.("starting"));
    const onProgress = (sentence: string): void =>
      reporters.emit((each) => each.onStartProgress?.(sentence));
    const config = { ...requested, ...(await stack?.create(onProgress)) };
    if (stack !== undefined)
      checkAims(requestedStepsOf(config), { ...config, programs: stack.programs });
    owned = await startCluster(config, onProgress, directory);
    await stack?.startSupport(owned.cluster, onProgress);
    const clientEnvironment = await clientEnvironmentOf(owned.cluster, spec);
    return await use({ config, owned, directory, clientEnvironment, stack });
  } finally {
    reporters.emit((each) => each.onPhase?.("finished"));
    const onWarning = (sentence: string): void =>
      reporters.emit((each) => each.onWarning?.(sentence));
    await Promise.all([stack?.close(onWarning), owned?.cluster.close()]);
  }
}

/** Returns a client with the supervisor's rights. It passes the interceptor, but no proxy that `advertise` names. */
export function clientOf({ owned }: TrialCluster, clientId: string): ClusterClient {
  const { brokers, cluster } = owned;
  const security = brokers[0]?.security ?? {};
  // A scenario may give a broker another port.
  const addressOf = (id: number) => {
    const broker = brokers.find(({ nodeId }) => nodeId === id);
    return broker && { ...broker, port: Number(cluster.node(id).address.split(":").at(-1)) };
  };
  return new ClusterClient({
    clientId,
    bootstrapServers: brokers,
    directAddresses: { get: addressOf },
    isPoweredOff: ({ port }) =>
      cluster.nodes.some(
        ({ id, state }) => state === "powered-off" && addressOf(id)?.port === port,
      ),
    security,
    timeoutMs: TIMES.ownRequestTimeoutMs,
  });
}

/** Returns the variables with which the command connects as the first user, and writes the file that one names. */
async function clientEnvironmentOf(
  cluster: Cluster,
  { control }: RunConfig["spec"],
): Promise<Record<string, string>> {
  const { dataDir, security } = cluster;
  const path = join(dataDir, "client.properties");
  await writeFile(path, `${propertiesText(cluster.clientConfig("java"))}\n`, { mode: 0o600 });
  const config = withFilePaths(cluster.clientConfig("librdkafka"), dataDir, security.users[0]);
  return {
    HOLDFAST_CLIENT_PROPERTIES: path,
    HOLDFAST_CONTROL_TOKEN: control?.token ?? "",
    ...environmentOf(config),
  };
}

/** Starts the cluster. Only its start is interruptible: afterwards, it is needed for the audit. */
async function startCluster(
  { spec, target, signal }: RunConfig,
  onProgress: (sentence: string) => void,
  directory: RunDirectory | null,
): Promise<OwnedCluster> {
  const starting = new AbortController();
  const abort = (): void => starting.abort(signal.reason);
  signal.throwIfAborted();
  signal.addEventListener("abort", abort);
  try {
    const timeoutMs = spec.timeoutMs ?? traitsOf(target).startTimeoutMs;
    return await startTarget(
      { ...spec, timeoutMs, onProgress, signal: starting.signal },
      directory?.evidence,
    );
  } finally {
    signal.removeEventListener("abort", abort);
  }
}
