// The vocabulary in which the tables of outcomes are written.
import type { ErrorName } from "../../protocol/errors/kafka-error.ts";
import type { Situation } from "../../faults/model/types.ts";
import type { Outcome, RequestTraits } from "./types.ts";

/** How long a persistent fault or a slow response lasts: beyond the deadlines that applications typically set. */
export const PERSISTENCE_MS = 5_000;
/** The typical time that a client needs to back off, find its broker again and retry. */
export const RETRY_MS = 1_000;
/** The same for a consumer that must join its group again. */
export const REJOIN_MS = 4_000;
/** The same for an application that starts again. */
export const RESTART_MS = 6_000;

/** An entry of a table: an outcome, and the requests that can have it. */
export interface Row extends Omit<Outcome, "step" | "isFatal"> {
  /** A function if the step depends on the client's timeout. */
  readonly step: Outcome["step"] | ((request: RequestTraits) => Outcome["step"]);
  readonly requirements?: readonly Requirement[];
  /** Default: false. */
  readonly isFatal?: boolean;
}

/** A condition under which an outcome exists. */
export interface Requirement {
  /** A few words for the reference page. */
  readonly label: string;
  readonly holds: (request: RequestTraits, situation: Situation) => boolean;
}

/** An error of Apache Kafka, and the state of the cluster in which a broker returns it. */
export interface BrokerError extends Pick<Outcome, "source" | "likelihood"> {
  readonly error: ErrorName;
  /** A sentence. */
  readonly cause: string;
}

/** Restricts rows to the requests that meet a requirement. */
export function only(requirement: Requirement, ...rows: readonly Row[]): Row[] {
  return rows.map((row) => ({ ...row, requirements: [requirement, ...(row.requirements ?? [])] }));
}

export function fromVersion(version: number): Requirement {
  return { label: `v${version}+`, holds: ({ apiVersion }) => apiVersion >= version };
}

export function beforeVersion(version: number): Requirement {
  return { label: `before v${version}`, holds: ({ apiVersion }) => apiVersion < version };
}

export const TRANSACTIONAL: Requirement = {
  label: "transactional",
  holds: ({ isTransactional }) => isTransactional,
};

/** The request has no effect, and gets an error that the client should retry. */
export function rejected({ error, cause, source, likelihood }: BrokerError): Row {
  return {
    name: error,
    description: `${cause} The request has no effect.`,
    source,
    group: "retriable",
    likelihood,
    estimatedMs: RETRY_MS,
    step: { fault: { kind: "error", error } },
  };
}

/** The request takes effect, and still gets an error that the client should retry. */
export function failedAfterEffect({ error, cause, source, likelihood }: BrokerError): Row {
  return {
    name: `${error}-after-effect`,
    description: `${cause} The request takes effect all the same.`,
    source,
    group: "retriable-after-effect",
    likelihood,
    estimatedMs: RETRY_MS,
    step: { fault: { kind: "error-after-effect", error } },
  };
}

/** The request has no effect, and gets an error after which the consumer must join its group again. */
export function toldToRejoin(error: BrokerError): Row {
  return { ...rejected(error), group: "rebalance", estimatedMs: REJOIN_MS };
}

/** The request has no effect, and gets an error that clients do not retry. */
export function fatal(error: ErrorName, cause: string, source: string): Row {
  const row = rejected({ error, cause, source, likelihood: "rare" });
  return { ...row, group: "fatal", isFatal: true, estimatedMs: RESTART_MS };
}

/** An operator has removed the client's ACL on a resource. `handler` is a method of KafkaApis. */
export function unauthorized(
  resource: "TOPIC" | "GROUP" | "TRANSACTIONAL_ID" | "CLUSTER",
  handler: string,
): Row {
  const noun = resource.toLowerCase().replace("_", " ");
  const cause = `The client has lost its ACL on the ${noun}.`;
  return fatal(`${resource}_AUTHORIZATION_FAILED`, cause, `KafkaApis.${handler}`);
}

export const SERVER_ERROR = fatal(
  "UNKNOWN_SERVER_ERROR",
  "The broker meets an unexpected exception.",
  "RequestHandlerHelper.handleError",
);

/** Repeats a fault for every retry of some seconds. */
export function persistent(row: Row): Row {
  return {
    ...withStep(row, { repeatMs: PERSISTENCE_MS }),
    name: `${row.name}-persistent`,
    description: `${row.description} This repeats for ${PERSISTENCE_MS / 1_000} seconds.`,
    group: "persistent",
    estimatedMs: PERSISTENCE_MS + row.estimatedMs,
  };
}

/** Limits an error to one of the request's partitions. */
export function partial(row: Row): Row {
  return {
    ...withStep(row, { partial: true }),
    name: `${row.name}-partial`,
    description: `${row.description} This holds for one partition; the others succeed.`,
    group: "partial",
    requirements: [{ label: "several partitions", holds: (each) => each.hasSeveralPartitions }],
  };
}

/** Returns the step of a row for a request. */
export function stepOf({ step }: Row, request: RequestTraits): Outcome["step"] {
  return typeof step === "function" ? step(request) : step;
}

function withStep(row: Row, properties: Partial<Outcome["step"]>): Row {
  return { ...row, step: (request) => ({ ...stepOf(row, request), ...properties }) };
}
