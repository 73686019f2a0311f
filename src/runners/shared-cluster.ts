import { type Cluster, ClusterError, type ClusterOptions, startCluster } from "../index.ts";

/** The run's cluster, its options as JSON, and the environment variables that it has replaced. */
let shared: {
  readonly cluster: Cluster;
  readonly optionsJson: string;
  readonly replaced: Environment;
} | null = null;

type Environment = Readonly<Record<string, string | undefined>>;

/**
 * Starts the cluster that all tests of a run share, and sets the environment variables that point to
 * it. The runner's workers inherit them. Each project of a run may call this, with the same options.
 */
export async function startSharedCluster(options: ClusterOptions = {}): Promise<void> {
  const optionsJson = JSON.stringify(options, (key, value: unknown) => {
    if (key === "logger") return undefined;
    return typeof value === "bigint" ? String(value) : value;
  });
  if (shared?.optionsJson === optionsJson) return;
  if (shared !== null) {
    throw new ClusterError(
      "INVALID_ARGUMENT",
      `A test run has one shared cluster, but its projects configure both ${redacted(shared.optionsJson)} and ` +
        `${redacted(optionsJson)}. Use the same options, or call startCluster() in the tests that need others.`,
    );
  }
  const cluster = await startCluster(options);
  const replaced = replaceEnvironment({
    KAFKA_BOOTSTRAP_SERVERS: cluster.bootstrapServers,
    SCHEMA_REGISTRY_URL: cluster.schemaRegistryUrl,
    HOLDFAST_CONTROL_URL: cluster.controlUrl,
  });
  shared = { cluster, optionsJson, replaced };
}

/** Closes the shared cluster, if there is one, and restores the environment. */
export async function closeSharedCluster(): Promise<void> {
  if (shared === null) return;
  const { cluster, replaced } = shared;
  shared = null;
  replaceEnvironment(replaced);
  await cluster.close();
}

/** Hides the passwords and the control token in the JSON of a cluster's options. */
function redacted(optionsJson: string): string {
  return JSON.stringify(JSON.parse(optionsJson), (key, value: unknown) =>
    key === "users" || key === "token" ? "[hidden]" : value,
  );
}

/** Sets or removes environment variables, and returns their previous values. */
function replaceEnvironment(values: Environment): Environment {
  const previous = Object.fromEntries(Object.keys(values).map((name) => [name, process.env[name]]));
  for (const [name, value] of Object.entries(values)) {
    if (value === undefined) Reflect.deleteProperty(process.env, name);
    else process.env[name] = value;
  }
  return previous;
}
