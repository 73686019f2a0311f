import { rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { ClusterClient } from "../../client/cluster-client.ts";
import { ComposeStack } from "../application/compose/stack.ts";
import { feedSpecOf } from "../application/delivery/spec.ts";
import { environmentOf, propertiesText } from "../control/api/client-config.ts";
import type { Cluster } from "../control/client/cluster.ts";
import { type OwnedCluster, startTarget } from "../control/client/start-cluster.ts";
import { checkAims } from "../faults/selection.ts";
import type { Reporter } from "../report/reporter.ts";
import { traitsOf } from "../timeline/target-traits.ts";
import { withFilePaths } from "../targets/security/files.ts";
import { FEED_CLIENT_ID } from "../timeline/run-events.ts";
import { requestedStepsOf, type RunConfig } from "./config.ts";
import { checkPorts } from "./ports.ts";
import type { Reporters } from "./reporters.ts";
import { RunDirectory } from "./saved-run.ts";

/** The time limit for each request of the feed and of the readers. */
const REQUEST_TIMEOUT_MS = 10_000;

/** The cluster of a trial, and what else exists before the application starts. */
export interface TrialCluster {
  /** With what a Compose project has added to the options. */
  readonly config: RunConfig;
  readonly owned: OwnedCluster;
  /** Whether other clients may use the cluster. */
  readonly isShared: boolean;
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
  reporters: Reporters<Reporter>,
  use: (cluster: TrialCluster) => Promise<Result>,
): Promise<Result> {
  const { options, spec } = requested;
  options.signal?.throwIfAborted();
  await checkPorts(spec);
  const stack = options.compose === undefined ? undefined : await ComposeStack.load(requested);
  const directory =
    options.report === undefined ? null : await RunDirectory.prepare(options.report, requested);
  const { isShared } = traitsOf(requested.target);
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
    return await use({ config, owned, isShared, directory, clientEnvironment, stack });
  } finally {
    reporters.emit((each) => each.onPhase?.("finished"));
    // The data directory may be kept, and this file has the user's own login.
    if (owned !== undefined && isShared)
      await rm(clientPropertiesPathOf(owned.cluster), { force: true });
    const onWarning = (sentence: string): void =>
      reporters.emit((each) => each.onWarning?.(sentence));
    await Promise.all([stack?.close(onWarning), owned?.cluster.close()]);
  }
}

/** Returns a client with the supervisor's rights. It passes the interceptor, but no proxy that `advertise` names. */
export function clientOf({ owned, config }: TrialCluster, clientId: string): ClusterClient {
  const { brokers, cluster } = owned;
  const security = brokers[0]?.security ?? {};
  const writableTopic = clientId === FEED_CLIENT_ID ? feedSpecOf(config.options)?.topic : undefined;
  // A scenario may give a broker another port.
  const addressOf = (id: number) => {
    const broker = brokers.find(({ nodeId }) => nodeId === id);
    return broker && { ...broker, port: Number(cluster.node(id).address.split(":").at(-1)) };
  };
  return new ClusterClient({
    clientId,
    bootstrapServers: brokers,
    directAddresses: { get: addressOf },
    security: { ...security, ...(security.restriction && { restriction: { writableTopic } }) },
    timeoutMs: REQUEST_TIMEOUT_MS,
  });
}

/** Returns the variables with which the command connects as the first user, and writes the file that one names. */
async function clientEnvironmentOf(
  cluster: Cluster,
  { control }: RunConfig["spec"],
): Promise<Record<string, string>> {
  const { dataDir, security } = cluster;
  const path = clientPropertiesPathOf(cluster);
  await writeFile(path, `${propertiesText(cluster.clientConfig("java"))}\n`, { mode: 0o600 });
  const config = withFilePaths(cluster.clientConfig("librdkafka"), dataDir, security.users[0]);
  return {
    HOLDFAST_CLIENT_PROPERTIES: path,
    HOLDFAST_CONTROL_TOKEN: control?.token ?? "",
    ...environmentOf(config),
  };
}

function clientPropertiesPathOf({ dataDir }: Cluster): string {
  return join(dataDir, "client.properties");
}

/** Starts the cluster. Only its start is interruptible: afterwards, it is needed for the audit. */
async function startCluster(
  { spec, target, options: { signal } }: RunConfig,
  onProgress: (sentence: string) => void,
  directory: RunDirectory | null,
): Promise<OwnedCluster> {
  const starting = new AbortController();
  const abort = (): void => starting.abort(signal?.reason);
  signal?.throwIfAborted();
  signal?.addEventListener("abort", abort);
  try {
    const timeoutMs = spec.timeoutMs ?? traitsOf(target).startTimeoutMs;
    return await startTarget(
      { ...spec, timeoutMs, onProgress, signal: starting.signal },
      directory?.evidence,
    );
  } finally {
    signal?.removeEventListener("abort", abort);
  }
}
