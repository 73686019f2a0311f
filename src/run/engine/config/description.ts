// Parses the options that describe the application. Each part of a trial gets its own piece of the result.
import { ClusterError } from "../../../client/errors.ts";
import { type DeliverySpec, deliverySpecOf } from "../../application/delivery/spec.ts";
import {
  checkFeedIsReadable,
  type SchemaRegistrySpec,
  schemaRegistrySpecOf,
} from "../../application/dependencies/schema-registry.ts";
import {
  type DependencySpec,
  addressesOf,
  dependencySpecsOf,
  withWebhooks,
} from "../../application/dependencies/spec.ts";
import { checkBrokerNumbers } from "../../application/addresses/broker-placeholders.ts";
import { checkPlaceholders } from "../../application/placeholder-check.ts";
import {
  type ApplicationSpec,
  applicationSpecOf,
  brokersNamedBy,
  targetsOf,
} from "../../application/processes/spec.ts";
import type { AuditOptions } from "../../../audit/checks/results/types.ts";
import { clusterSpec } from "../../../kit/control/api/schemas.ts";
import type { ClusterProfile, ClusterSpec } from "../../../kit/control/api/types.ts";
import { tokenToRequire } from "../../../kit/control/client/control-token.ts";
import type { Situation } from "../../../faults/model/types.ts";
import { brokerCountOf } from "../../../kit/targets/nodes/default-config.ts";
import type { RunOptions } from "../options/options.ts";
import { filled, type Job } from "../options/placeholders.ts";
import { Redactor } from "../secrets/secrets.ts";

/** One job's copy of the application, with its input, its output and the servers that it calls. */
export interface Description {
  readonly application: ApplicationSpec;
  readonly delivery: DeliverySpec;
  readonly dependencies: readonly DependencySpec[];
  readonly schemaRegistry: SchemaRegistrySpec;
  readonly redactor: Redactor;
  /** The job's cluster. */
  readonly spec: ClusterSpec;
}

/**
 * Parses the options for a job. Each job needs a call of its own, because `{job}` and `{port}` may stand anywhere in a
 * URL or an address. Throws INVALID_ARGUMENT.
 */
export function descriptionOf(given: RunOptions, job: Job): Description {
  const optionsAt = (index: number): RunOptions => ({
    ...given,
    ...filled(given, { ...job, port: job.port + index }),
  });
  const options = optionsAt(0);
  const application = applicationSpecOf(optionsAt);
  if (application.compose !== null) checkComposeOptions(options, application);
  // The sinks may name the dependencies, whose errors therefore come first.
  const servers = dependencySpecsOf(options.dependencies ?? [], application, process.env);
  const delivery = deliverySpecOf({ ...options, dependencies: addressesOf(servers) });
  checkPlaceholders(options);
  checkBrokerNumbers(JSON.stringify([application, delivery.check]), brokerCountOf(options));
  const registry = { url: options.schemaRegistry, port: options.schemaRegistryPort };
  const schemaRegistry = schemaRegistrySpecOf(registry, servers, delivery);
  // The programs of a Compose project are checked when it has been read.
  if (application.compose === null) checkFeedIsReadable(schemaRegistry, application.processes);
  else checkComposeFeed(delivery);
  return {
    application,
    delivery,
    dependencies: withWebhooks(servers, delivery),
    schemaRegistry,
    // A report shows the command with its placeholders.
    redactor: new Redactor([options, given], process.env),
    spec: clusterSpecOf(options),
  };
}

/** Returns the facts that decide which scenarios apply. */
export function situationOf(
  { application, delivery, dependencies, spec }: Description,
  { guarantee = [] }: AuditOptions,
): Situation {
  const { feed } = delivery;
  const targets = targetsOf(application);
  return {
    profile: profileOf(spec),
    isService: application.isService,
    instanceCount: Math.max(
      application.compose?.instances ?? 1,
      ...targets.map(({ instances }) => instances.length),
    ),
    // A driver outlives the kill. Without one, input that we do not supply arises in the killed process.
    survivesKill: feed === null ? targets.length < application.processes.length : !feed.isPiped,
    hasDependencies: application.compose !== null || dependencies.length > 0,
    hasFeed: feed !== null,
    canVaryInput: feed !== null && feed.requests === undefined,
    isIdempotent: guarantee.includes("idempotent"),
    sink: sinkKindOf(delivery),
    sinkTopics: delivery.sinks.flatMap(({ topic, isAlternative }) =>
      isAlternative ? [] : (topic ?? []),
    ),
    hasCheck: delivery.check !== null,
    hasFixedAddresses:
      (spec.basePort ?? spec.advertise ?? application.compose) !== null ||
      hasOnlyLastBroker(application, brokerCountOf(spec)),
    ...clusterSituationOf(spec, feed?.topic),
  };
}

/**
 * Returns the profile of a run's cluster. Apache Kafka has only its own. A run can default to `durable`, because its
 * steps have outages as long as Kafka's failover.
 */
export function profileOf({ target, profile = "durable" }: ClusterSpec): ClusterProfile {
  return target === "kafka" ? "kafka" : profile;
}

/** Whether a process gets only the address of the last broker. That broker then cannot move to another port. */
function hasOnlyLastBroker({ processes }: ApplicationSpec, brokerCount: number): boolean {
  return processes.some((each) => Math.min(...brokersNamedBy(each, brokerCount)) === brokerCount);
}

function sinkKindOf({ sinks }: DeliverySpec): Situation["sink"] {
  const expected = sinks.filter(({ isAlternative }) => !isAlternative);
  if (expected.length === 0) return null;
  return expected.some(({ topic }) => topic !== undefined) ? "topic" : "other";
}

function clusterSituationOf(
  { nodes, topics, config, security }: ClusterSpec,
  inputTopic: string | undefined,
) {
  const inputConfig = { ...config, ...topics?.[inputTopic ?? ""]?.config };
  return {
    brokerCount: brokerCountOf({ nodes }),
    hasTopicFeed: inputTopic !== undefined,
    allowsUncleanElection: String(inputConfig["unclean.leader.election.enable"]) === "true",
    hasSasl: security?.sasl !== undefined,
  };
}

/** The run chooses the control API's token itself, to pass it to the application and to hide it in the output. */
function clusterSpecOf(options: RunOptions): ClusterSpec {
  return {
    ...Object.fromEntries(Object.entries(options).filter(([name]) => name in clusterSpec.shape)),
    control: { ...options.control, token: tokenToRequire(options.control?.token) },
    profile: options.profile ?? profileOf(options),
    // In a run, this is the port of the registry's relay.
    schemaRegistryPort: undefined,
  };
}

function checkComposeOptions(
  { repeat, advertise, security, dependencies = [] }: RunOptions,
  { processes }: ApplicationSpec,
): void {
  if (processes.length === 0 && dependencies.length > 0)
    fail("--compose finds the services that the application calls. Remove --dependency.");
  for (const [name, value] of Object.entries({ repeat, advertise, "TLS and SASL": security }))
    if (value !== undefined) fail(`--compose cannot be combined with ${name}. Remove one.`);
}

/** Docker's port proxy accepts a connection even if nothing listens in the container, and then drops its data. */
function checkComposeFeed({ feed }: DeliverySpec): void {
  if (feed?.isPiped !== true) return;
  fail(
    `--feed ${feed.name} cannot tell whether a container has received an input. Feed a topic, an HTTP URL or a file.`,
  );
}

function fail(message: string): never {
  throw new ClusterError("INVALID_ARGUMENT", message);
}
