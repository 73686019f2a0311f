import { type Api, APIS, CONTROLLER_APIS } from "../../protocol/apis.ts";
import { errorCode, KafkaError } from "../../protocol/errors/kafka-error.ts";
import {
  int16,
  int32,
  int64,
  request,
  response as responseSchema,
  type Infer,
} from "../../protocol/codec/schema.ts";
import { publishMinIsr } from "./alter-configs.ts";
import { unregisterBroker } from "./fencing/operations.ts";
import { brokerHeartbeat } from "./fencing/heartbeat.ts";
import {
  registerController,
  registerIncarnation,
  type RegisterBrokerCommand,
} from "./broker-registration.ts";
import { command, type ControllerCommand, withErrorResponse } from "./commands.ts";
import { type ApiError, errorFields } from "./core/controller.ts";
import { LOST_DIRECTORY } from "../metadata/image.ts";
import { allocateProducerIds } from "./producer-id-blocks.ts";
import { featureRanges } from "../metadata/record-replay.ts";

type RegistrationRequest = Infer<typeof CONTROLLER_APIS.brokerRegistration.request>;

/**
 * The BrokerRegistration command. The cluster id has already been checked by the transport
 * (INCONSISTENT_CLUSTER_ID).
 */
export const BROKER_REGISTRATION = command(CONTROLLER_APIS.brokerRegistration, {
  decide: (registration, { heartbeatManager, nowMs, defaults: { topicConfigs } }) =>
    withErrorResponse(
      (image, nextOffset) => {
        const old = image.brokers.get(registration.brokerId);
        const hasSession = old !== undefined && heartbeatManager.hasValidSession(old, nowMs());
        const params = { nextOffset, hasSession, topicConfigs };
        const { records, response } = registerIncarnation(
          image,
          registrationOf(registration),
          params,
        );
        return { records, response: registrationResponse(response.brokerEpoch) };
      },
      (error) => registrationResponse(-1, error),
    ),
  onAppended: (
    { brokerId },
    { errorCode: code, brokerEpoch },
    image,
    { heartbeatManager, nowMs },
  ) => {
    if (code !== 0) return;
    heartbeatManager.touch({ brokerId, brokerEpoch, metadataOffset: -1 }, image, nowMs());
  },
  errorResponse: (_request, _response, error) => registrationResponse(-1, error),
});

/**
 * Converts a BrokerRegistration request into a command. LOST_DIRECTORY among the log directories
 * means that the broker has offline directories (KIP-858).
 */
export function registrationOf(registration: RegistrationRequest): RegisterBrokerCommand {
  const { brokerId, incarnationId, listeners, features, rack, logDirs } = registration;
  return {
    brokerId,
    incarnationId,
    rack,
    endPoints: listeners,
    features: featureRanges(features),
    logDirs: logDirs.filter((id) => id !== LOST_DIRECTORY),
    hasOfflineDirectories: logDirs.includes(LOST_DIRECTORY),
    previousBrokerEpoch:
      registration.previousBrokerEpoch < 0 ? null : registration.previousBrokerEpoch,
  };
}

function registrationResponse(brokerEpoch: number, error?: ApiError) {
  return { throttleTimeMs: 0, errorCode: codeOf(error), brokerEpoch };
}

/** Our own API, through which a starting broker offers its static min.insync.replicas to the cluster. */
const publishMinIsrApi = {
  key: 10_000,
  name: "PublishMinIsr",
  request: request("PublishMinIsr", 10_000, { versions: "0", flexible: "0+" }, { minIsr: int32() }),
  response: responseSchema(
    "PublishMinIsr",
    10_000,
    { versions: "0", flexible: "0+" },
    { errorCode: int16() },
  ),
  minVersion: 0,
  maxVersion: 0,
} satisfies Api;

export const PUBLISH_MIN_ISR = command(publishMinIsrApi, {
  decide:
    ({ minIsr }, { defaults: { topicConfigs } }) =>
    (image) => {
      if (minIsr < 1) return { records: [], response: { errorCode: errorCode("INVALID_CONFIG") } };
      const { records } = publishMinIsr(image, minIsr, topicConfigs);
      return { records, response: { errorCode: 0 } };
    },
  errorResponse: (_request, _response, error) => ({ errorCode: codeOf(error) }),
});

const kafkaHeartbeat = CONTROLLER_APIS.brokerHeartbeat;

/**
 * Our variant of BrokerHeartbeat. Its response adds the controller's broker.session.timeout.ms, which
 * the leader lease must not outlast, whatever the broker's own file says (rule `leader-lease`).
 */
const heartbeatApi = {
  ...kafkaHeartbeat,
  response: {
    ...kafkaHeartbeat.response,
    fields: {
      ...kafkaHeartbeat.response.fields,
      sessionTimeoutMs: int32({ tag: 10_000, default: -1 }),
    },
  },
} satisfies Api;

export const BROKER_HEARTBEAT = command(heartbeatApi, {
  decide: (heartbeat, { heartbeatManager, nowMs, quorum, defaults: { topicConfigs } }) => {
    // This controller may have been paused and replaced. A response from it would renew a lease
    // that has already expired (rule `leader-lease`).
    const { leadsUntilMs, highWatermark } = quorum();
    if (nowMs() >= leadsUntilMs) throw new KafkaError("NOT_CONTROLLER");
    const { sessionTimeoutMs } = heartbeatManager;
    return withErrorResponse(
      (image) => {
        const { records, response } = brokerHeartbeat(image, heartbeat, {
          heartbeatManager,
          topicConfigs,
        });
        return {
          records,
          response: { throttleTimeMs: 0, errorCode: 0, sessionTimeoutMs, ...response },
          respondsImmediately: true,
          // Leadership can move without a fencing, so the broker must also apply everything that is
          // committed now before this response renews its lease.
          offsetToApply: highWatermark - 1,
        };
      },
      (error) => heartbeatErrorResponse(error),
    );
  },
  onAppended: (heartbeat, { errorCode: code }, image, { heartbeatManager, nowMs }) => {
    const { brokerId, brokerEpoch, currentMetadataOffset: metadataOffset } = heartbeat;
    if (code === 0)
      heartbeatManager.touch({ brokerId, brokerEpoch, metadataOffset }, image, nowMs());
  },
  errorResponse: (_request, _response, error) => heartbeatErrorResponse(error),
});

function heartbeatErrorResponse(error: ApiError) {
  const nothing = { isCaughtUp: false, isFenced: true, shouldShutDown: false };
  return { throttleTimeMs: 0, errorCode: codeOf(error), sessionTimeoutMs: -1, ...nothing };
}

export const UNREGISTER_BROKER = command(APIS.unregisterBroker, {
  requires: "Alter",
  decide: ({ brokerId }, { defaults: { topicConfigs } }) =>
    withErrorResponse(
      (image) => {
        const { records } = unregisterBroker(image, brokerId, topicConfigs);
        return { records, response: errorCodeResponse() };
      },
      (error) => errorCodeResponse(error),
    ),
  errorResponse: (_request, _response, error) => errorCodeResponse(error),
});

export const CONTROLLER_REGISTRATION = command(CONTROLLER_APIS.controllerRegistration, {
  decide: ({ controllerId, incarnationId, listeners, features }) => {
    const endPoints = listeners;
    const ranges = featureRanges(features);
    const registration = { controllerId, incarnationId, endPoints, features: ranges };
    return (image) => {
      const { records } = registerController(image, registration);
      return { records, response: errorCodeResponse() };
    };
  },
  errorResponse: (_request, _response, error) => errorCodeResponse(error),
});

function errorCodeResponse(error?: ApiError) {
  return { throttleTimeMs: 0, ...errorFields(error) };
}

/**
 * Our variant of AllocateProducerIds. It adds the max producer id in the broker's logs, which may
 * have been copied from another cluster (invariant `unique-producer-ids`).
 */
const allocateProducerIdsRequest = request(
  "AllocateProducerIds",
  10_067,
  { versions: "0", flexible: "0+" },
  { brokerId: int32(), brokerEpoch: int64(), maxKnownId: int64() },
);

const allocateProducerIdsApi = {
  key: 10_067,
  name: "AllocateProducerIds",
  request: allocateProducerIdsRequest,
  response: CONTROLLER_APIS.allocateProducerIds.response,
  minVersion: 0,
  maxVersion: 0,
} satisfies Api;

export const ALLOCATE_PRODUCER_IDS = command(allocateProducerIdsApi, {
  decide: (allocation) =>
    withErrorResponse(
      (image) => {
        const { records, response } = allocateProducerIds(image, allocation);
        return { records, response: allocationResponse(response.firstProducerId, response.count) };
      },
      (error) => allocationResponse(-1, 0, error),
    ),
  errorResponse: (_request, _response, error) => allocationResponse(-1, 0, error),
});

function allocationResponse(producerIdStart: number, producerIdLen: number, error?: ApiError) {
  return { throttleTimeMs: 0, errorCode: codeOf(error), producerIdStart, producerIdLen };
}

function codeOf(error?: ApiError): number {
  return errorCode(error?.name ?? "NONE");
}

/** Controller commands for node registration, heartbeats and producer id allocation. */
export const BROKER_COMMANDS: readonly ControllerCommand[] = [
  PUBLISH_MIN_ISR,
  BROKER_REGISTRATION,
  BROKER_HEARTBEAT,
  UNREGISTER_BROKER,
  CONTROLLER_REGISTRATION,
  ALLOCATE_PRODUCER_IDS,
];
