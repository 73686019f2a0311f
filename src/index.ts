import { ObservedCluster, type ObserveOptions } from "./kit/control/client/observed-cluster.ts";
import { checkPlatform } from "./kit/control/client/start-cluster.ts";
import type { ExplorationDetails } from "./audit/report/model/exploration.ts";
import type { RunReport } from "./audit/report/model/reporter.ts";
import type { ExploreOptions } from "./run/engine/explore/options.ts";
import type { RunOptions } from "./run/engine/options/options.ts";
import type { BrokerOptions, EmbeddedBroker } from "./server/process/embedded-types.ts";

export type { Logger } from "./base/logger.ts";
export { ClusterError, type ClusterErrorCode } from "./client/errors.ts";
export type { OAuthClient } from "./client/oauth-client.ts";
export type { SaslLogin } from "./client/sasl.ts";
export type { ConnectionSecurity } from "./client/socket.ts";
export type { PartitionMetadata } from "./client/topic-problems.ts";
export type { SaslMechanism, SecurityOptions, SecurityInfo } from "./kit/control/api/security.ts";
export type { SecurityProtocol, Acl, AclOperation } from "./kit/control/api/security.ts";
export type { CertificateKind, ClientConfigs } from "./kit/control/api/security.ts";
export type { Credentials, UserCredentials } from "./kit/control/api/security.ts";
export type {
  ClusterSpec,
  ClusterProfile,
  ControlOptions,
  Config,
} from "./kit/control/api/types.ts";
export type { NodeOptions, NodeRole, NodeState, NodeInfo } from "./kit/control/api/types.ts";
export type { ClusterInfo, ClusterStatus, FaultInfo, LinkFault } from "./kit/control/api/types.ts";
export type { PartitionStatus, ReplicaStatus, CoordinatorKey } from "./kit/control/api/types.ts";
export type {
  GroupOptions,
  TopicOptions,
  ReadTopicOptions,
  TopicRecord,
} from "./kit/control/api/types.ts";
export type { WaitOptions, StartOptions } from "./kit/control/api/types.ts";
export type { RequestFaultRule, RequestMatch, RequestTrigger } from "./kit/control/api/types.ts";
export type { RequestFilter, LoggedRequest } from "./kit/control/api/types.ts";
export type {
  Cluster,
  ExpireSessionsOptions,
  MoveOptions,
  NodeReference,
  RotateCertificateOptions,
  ScenarioOptions,
} from "./kit/control/client/cluster.ts";
export type { Fault } from "./kit/control/client/fault.ts";
export type { ClusterNode } from "./kit/control/client/node.ts";
export {
  type ClusterLogger,
  type ClusterOptions,
  connectCluster,
  type ConnectOptions,
  startCluster,
} from "./kit/control/client/start-cluster.ts";
export type { SinkFunction } from "./kit/control/client/sinks.ts";
export type {
  SendFunction,
  Traffic,
  TrafficOptions,
  TrafficResult,
} from "./kit/control/client/traffic.ts";
export type {
  AuditOptions,
  FindingKind,
  Guarantee,
  Severity,
  Verdict,
} from "./audit/checks/results/types.ts";
export type { Advice, AuditReport, Doubt, Finding, Warning } from "./audit/report/model/types.ts";
export type { RequestAction } from "./intercept/faults/action-types.ts";
export type { DistinctFailure } from "./audit/report/model/exploration.ts";
export type { RunDetails } from "./audit/report/model/reporter.ts";
export type { KnownEntry, FindingSignature } from "./timeline/known-entry.ts";
export type { DeliveryOptions } from "./run/application/delivery/spec.ts";
export type { DependencyOptions } from "./run/application/addresses/dependency-option.ts";
export type { RequestStep } from "./run/application/delivery/common/request-step.ts";
export type { ApplicationOptions, ProcessOptions, SetupStep } from "./run/application/options.ts";
export type { ApiName } from "./protocol/apis.ts";
export type { ErrorName } from "./protocol/errors/kafka-error.ts";
export type { DiskOperation } from "./base/disk-operations.ts";
export type { DiskFailure, DiskFaultRule } from "./faults/model/disk-faults.ts";
export {
  consumerScenarios,
  producerScenarios,
  type ScenarioName,
} from "./faults/scenarios/table.ts";
export type {
  ApplicationFaultKind,
  TargetKind,
  ClusterFault,
  DependencyFaultKind,
  FaultKind,
  NodeSelector,
} from "./faults/model/faults.ts";
export type {
  FaultStep,
  Plan,
  PlannedFault,
  PlannedNode,
  CallTrigger,
  DependencyFault,
  DependencyStep,
  Phase,
  RelativeFault,
  PlanStep,
  RequestFault,
  ScenarioStep,
  Trigger,
  Until,
  Write,
} from "./faults/model/plan.ts";
export type { TopicCondition, TriggerApi } from "./faults/model/fault-target.ts";
export type { ScenarioAim, ScenarioResult } from "./faults/model/types.ts";
export type {
  BrokerOptions,
  EmbeddedBroker,
  ExplorationDetails,
  ExploreOptions,
  ObservedCluster,
  ObserveOptions,
  RunOptions,
  RunReport,
};

/**
 * Connects to a cluster that something else has started, such as Docker Compose or Testcontainers, to count what it loses
 * under your own faults. The brokers may be Holdfast's or Apache Kafka's.
 *
 * Resolves when a broker responds at its advertised address. Rejects with {@link ClusterError}: `INVALID_ARGUMENT`, also
 * for wrong credentials, or `TIMEOUT` with each address and the reason why it has failed.
 *
 * @example
 * const cluster = await observeCluster({ brokers: ["127.0.0.1:9092", "127.0.0.1:9192", "127.0.0.1:9292"] });
 * const traffic = cluster.keepSending("orders", send);
 * await traffic.waitForAcks(100);
 * const { id } = await cluster.leaderOf("orders", 0);
 * execFileSync("docker", ["network", "disconnect", "holdfast_controllers", `holdfast-node-${id}-1`]);
 * // With acks=1, the leader now acknowledges records that no follower has. With acks=all, this wait times out.
 * await traffic.waitForAcks(20, { timeoutMs: 2000 }).catch(() => {});
 * execFileSync("docker", ["kill", `holdfast-node-${id}-1`]);
 * await traffic.waitForAcks(100);
 * expect((await traffic.stop()).lost).toEqual([]);
 */
export async function observeCluster(options: ObserveOptions): Promise<ObservedCluster> {
  checkPlatform();
  // Imported lazily, so that a test that only starts a cluster never loads the protocol's codecs.
  const { ClusterObserver } = await import("./client/cluster-observer.ts");
  return new ObservedCluster(await ClusterObserver.open(options));
}

/**
 * Starts a cluster, runs a command against it under faults, and resolves with the report, as
 * `holdfast run` does. It prints only the risks that keep it from passing, as soon as it knows them. It handles no
 * signal: pass `signal` to end it early.
 *
 * Findings, and a command or scenario that fails, are in the report, whose `ok` is then false. It rejects
 * with {@link ClusterError} if an option is invalid or the cluster fails. No process outlives it.
 *
 * Its errors, its risks and the message of `toHaveNoDataLoss()` name these options. The texts inside the report are those
 * of report.json, which name the flags of `holdfast run`.
 *
 * @example
 * const report = await run({ command: ["node", "producer.js"], faults: ["leader-crash"] });
 * expect(report).toHaveNoDataLoss();
 */
export async function run(options: RunOptions): Promise<RunReport> {
  checkPlatform();
  // Imported lazily, so that a test that only starts a cluster never loads the runner.
  const runner = await import("./run/engine/run.ts");
  return runner.runInTest(options);
}

/**
 * Tries each kind of request that the application sends with each outcome that Kafka can give it, and shrinks every
 * failure to a minimal plan, as `holdfast explore` does. It prints nothing and handles no signal: pass `signal`
 * to end it early.
 *
 * Failures are in the report, whose `ok` is then false. It rejects with {@link ClusterError} if an option is invalid.
 *
 * @example
 * const report = await explore({
 *   command: ["node", "billing.js"],
 *   feed: "topic:orders",
 *   expect: ["topic:invoices"],
 *   report: "holdfast-exploration",
 * });
 * expect(report).toHaveNoDataLoss();
 */
export async function explore(
  options: ExploreOptions,
): Promise<RunReport & { readonly exploration: ExplorationDetails }> {
  checkPlatform();
  const explorer = await import("./run/engine/explore/explore.ts");
  return explorer.explore(options);
}

/**
 * Starts a single broker in this process and resolves once it is serving clients. Rejects with an
 * error that names the config, port or directory at fault, and then leaves nothing behind.
 *
 * The broker shares this process's event loop and timers. To inject faults, use `startCluster`.
 */
export async function createBroker(options: BrokerOptions = {}): Promise<EmbeddedBroker> {
  checkPlatform();
  // Imported lazily, so that a test that only starts a cluster never loads the broker.
  const { startEmbeddedBroker } = await import("./server/process/embedded.ts");
  return startEmbeddedBroker(options);
}
