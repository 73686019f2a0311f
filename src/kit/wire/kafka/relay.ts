import type { Address } from "../../../base/address.ts";
import type { Clock } from "../../../base/clock.ts";
import { ZERO_UUID } from "../../../base/ids.ts";
import { ignore } from "../../../base/ignore.ts";
import { MemoryBudget } from "../../../base/memory-budget.ts";
import { type CallResult, CLOSE_CONNECTION, NO_RESPONSE } from "../../../intercept/call.ts";
import { FaultInjector } from "../../../intercept/faults/injector.ts";
import type { RequestFaultHost } from "../../../intercept/faults/rules.ts";
import type { LedgerHost } from "../../../intercept/ledger/host.ts";
import type { TopicKey } from "../../../intercept/ledger/partitions.ts";
import { LedgerRecorder } from "../../../intercept/ledger/recorder.ts";
import { APIS } from "../../../protocol/apis.ts";
import { errorCode } from "../../../protocol/errors/kafka-error.ts";
import type { ProduceResponse } from "../../../protocol/messages/00-produce.ts";
import type { FetchRequest, FetchResponse } from "../../../protocol/messages/01-fetch.ts";
import type { MetadataResponse } from "../../../protocol/messages/03-metadata.ts";
import type {
  FindCoordinatorRequest,
  FindCoordinatorResponse,
} from "../../../protocol/messages/10-find-coordinator.ts";
import type { ApiVersionsResponse } from "../../../protocol/messages/18-api-versions.ts";
import type { Struct } from "../../../protocol/requests/layout.ts";
import { brokersIn, withAddresses } from "./addresses.ts";
import { limitApiVersions } from "./api-versions.ts";
import type { ExchangeHandler } from "./connection.ts";
import type { Exchange } from "./exchange.ts";
import { FetchSessionMirror } from "./fetch-sessions.ts";
import { laggedCoordinators, laggedMetadata } from "./lagged-metadata.ts";
import type { InterceptorHost, UpstreamBroker } from "./types.ts";
import { topicsInRequest, topicsInResponse, topicsReplacedBy } from "./used-topics.ts";
import { isRecorded, keyOf, type MetadataWatcher } from "./watcher.ts";

/** Max groups whose protocol type is remembered. */
const MAX_GROUPS = 10_000;

/** The state that all listeners of a proxy share. */
export interface RelayDependencies {
  readonly clock: Clock;
  readonly watcher: MetadataWatcher;
  /** The protocol type of each group's last JoinGroup, least recent first. */
  readonly protocolTypes: Map<string, string>;
  /** Returns the address that clients are given for a broker that has a listener. */
  readonly addressOf: (nodeId: number) => Address;
}

/**
 * Hosts the interceptor for one broker, from the opening of its listener to the closing. Instead of
 * running a handler, it forwards the request and supplies what the response lacks.
 *
 * Each cast in this class is safe because the message was decoded with the schema of its API.
 */
export class Relay implements ExchangeHandler {
  /** The metadata to report instead of the broker's current one. */
  snapshot: MetadataResponse | null = null;
  readonly #dependencies: RelayDependencies;
  readonly #broker: UpstreamBroker;
  readonly #fetchSessions = new FetchSessionMirror();
  readonly #injector: FaultInjector;
  readonly #recorder: LedgerRecorder | undefined;
  #isClosed = false;

  constructor(dependencies: RelayDependencies, broker: UpstreamBroker, host: InterceptorHost) {
    this.#dependencies = dependencies;
    this.#broker = broker;
    const { view, shareRulesOf } = dependencies.watcher;
    const fetchSessions = this.#fetchSessions;
    const injector = new FaultInjector({
      host: faultsWhileOpen(host.faults, () => !this.#isClosed),
      fetchSessions,
      shareRulesOf,
      clock: dependencies.clock,
      // A delayed response is in flight, which each connection limits itself.
      budget: new MemoryBudget(0),
      topicNameOf: (topicId) => view.topicById(topicId)?.name,
    });
    this.#injector = injector;
    this.#recorder =
      host.ledger &&
      new LedgerRecorder({
        host: ledgerWhileOpen(host.ledger, () => !this.#isClosed),
        injector,
        fetchSessions,
        shareRulesOf,
        metadataFeed: view.newFeed(),
        nodeId: broker.nodeId,
        topics: view,
      });
  }

  recordMetadata(): void {
    this.#recorder?.recordMetadata();
  }

  close(): void {
    this.#isClosed = true;
    this.#injector.close();
  }

  prepare({ api, request }: Exchange): Promise<void> | undefined {
    const topics = this.#lookUpUnknown(topicsInRequest(api, request));
    if (api !== APIS.shareFetch && api !== APIS.shareGroupHeartbeat) return topics;
    const group = String(request["groupId"]);
    const rules = this.#dependencies.watcher.lookUpShareRules(this.#broker, group);
    return rules?.then(() => topics) ?? topics;
  }

  serve(exchange: Exchange, connection: object): Promise<CallResult> {
    if (this.#isClosed) return Promise.resolve(CLOSE_CONNECTION);
    const { api, request } = exchange;
    const handle = (changed: Struct): Promise<CallResult> => this.#handle(exchange, changed);
    const call = { api, request, context: exchange, handle };
    return (this.#recorder ?? this.#injector).intercept(call, connection);
  }

  async #handle(exchange: Exchange, request: Struct): Promise<CallResult> {
    const { api } = exchange;
    if (api === APIS.produce && request["acks"] === 0)
      return this.#produceSilently(exchange, request);
    if (api === APIS.fetch && !this.#fetchSessions.knows(request as FetchRequest)) {
      // Its records could not be recorded. The client starts a new session, as after an eviction.
      return { errorCode: errorCode("FETCH_SESSION_ID_NOT_FOUND"), sessionId: 0, responses: [] };
    }
    const served = await exchange.forward(request);
    if (served === CLOSE_CONNECTION) return served;
    const response = await this.#complete(exchange, request, served);
    await this.#lookUpUnknown(topicsInResponse(api, response));
    const { view } = this.#dependencies.watcher;
    await this.#lookUp(topicsReplacedBy(api, response).filter((key) => view.find(key)));
    if (brokersIn(api, response).length === 0) return response;
    return withAddresses(api, response, this.#dependencies.addressOf);
  }

  /**
   * Forwards an acks=0 request with acks=1, because only a response has the offsets. The leader appends
   * both alike. The client gets no response, and after an error loses its connection, as in Kafka.
   */
  async #produceSilently(exchange: Exchange, request: Struct): Promise<CallResult> {
    const served = await exchange.forward({ ...request, acks: 1 });
    if (served === CLOSE_CONNECTION) return served;
    const response = served as ProduceResponse;
    await this.#confirmLeadership(response);
    const results = response.responses.flatMap(({ partitionResponses }) => partitionResponses);
    if (results.some((result) => result.errorCode !== 0)) return CLOSE_CONNECTION;
    this.#recorder?.onResponseWithheld(exchange, response);
    return NO_RESPONSE;
  }

  /** Learns from a response. Returns the same object unless the client must get another response. */
  async #complete({ api }: Exchange, request: Struct, response: Struct): Promise<Struct> {
    const { snapshot } = this;
    switch (api.key) {
      case APIS.produce.key:
        await this.#confirmLeadership(response as ProduceResponse);
        return response;
      case APIS.fetch.key:
        return this.#fetchSessions.update(request as FetchRequest, response as FetchResponse);
      case APIS.apiVersions.key:
        return limitApiVersions(response as ApiVersionsResponse);
      case APIS.metadata.key:
        await this.#learnTopics(response as MetadataResponse);
        return snapshot ? laggedMetadata(snapshot, response as MetadataResponse) : response;
      case APIS.findCoordinator.key:
        if (snapshot === null) return response;
        return laggedCoordinators(
          snapshot,
          request as FindCoordinatorRequest,
          response as FindCoordinatorResponse,
        );
      case APIS.joinGroup.key:
        if (response["errorCode"] === 0) this.#rememberProtocolType(request);
        return response;
      case APIS.syncGroup.key:
        return this.#addProtocolType(request, response);
      default:
        return response;
    }
  }

  /** Before version 5, the field is not on the wire, so the frame stays as it is. */
  #addProtocolType({ groupId }: Struct, response: Struct): Struct {
    const joined = this.#dependencies.protocolTypes.get(String(groupId)) ?? null;
    return Object.assign(response, { protocolType: response["protocolType"] ?? joined });
  }

  #rememberProtocolType({ groupId, protocolType }: Struct): void {
    const { protocolTypes } = this.#dependencies;
    protocolTypes.delete(String(groupId));
    protocolTypes.set(String(groupId), String(protocolType));
    const [oldest = ""] = protocolTypes.keys();
    if (protocolTypes.size > MAX_GROUPS) protocolTypes.delete(oldest);
  }

  async #learnTopics(response: MetadataResponse): Promise<void> {
    const { watcher } = this.#dependencies;
    const used = response.topics.filter((t) => t.errorCode === 0);
    // Without ids, the response does not show whether a topic has been created again.
    const hasIds = used.every(({ topicId }) => topicId !== ZERO_UUID);
    await (hasIds ? this.#lookUpUnknown(used.map(keyOf)) : this.#lookUp(used.map(keyOf)));
    watcher.learn(this.#broker.nodeId, used);
  }

  /** The audit needs the leader of an acknowledgement, which the last poll may not have shown yet. */
  #confirmLeadership({ responses }: ProduceResponse): Promise<void> | undefined {
    const { watcher } = this.#dependencies;
    const broker = this.#broker;
    const surprising = responses.filter((topic) => {
      const partitions = watcher.view.find(topic)?.partitions;
      return topic.partitionResponses.some(
        (each) => each.errorCode === 0 && partitions?.get(each.index)?.leader !== broker.nodeId,
      );
    });
    return this.#lookUp(surprising);
  }

  #lookUpUnknown(keys: readonly TopicKey[]): Promise<void> | undefined {
    const { view } = this.#dependencies.watcher;
    return this.#lookUp(keys.filter((key) => view.find(key) === undefined));
  }

  #lookUp(keys: readonly TopicKey[]): Promise<void> | undefined {
    const recorded = keys.filter(isRecorded);
    if (recorded.length === 0) return undefined;
    return this.#dependencies.watcher.lookUp(this.#broker, recorded);
  }
}

/** Keeps a request that a fault delays beyond the listener's close from using up another fault. */
function faultsWhileOpen(faults: RequestFaultHost, isOpen: () => boolean): RequestFaultHost {
  return {
    exemptClientId: faults.exemptClientId,
    get rules() {
      return isOpen() ? faults.rules : [];
    },
    get heldApis() {
      return isOpen() ? faults.heldApis : [];
    },
    hold: (request) => faults.hold(request),
    claim: (rules) => faults.claim(rules),
    confirm: (rule) => faults.confirm(rule),
    crash: (rule) => faults.crash(rule),
    log: (request) => (isOpen() ? faults.log(request) : ignore),
  };
}

/** Discards the writes of requests that finish after the listener has closed, and its ledger with it. */
function ledgerWhileOpen(ledger: LedgerHost, isOpen: () => boolean): LedgerHost {
  return {
    processId: ledger.processId,
    exemptClientId: ledger.exemptClientId,
    nowMs: () => ledger.nowMs(),
    writeEvent(event, payload) {
      if (isOpen()) ledger.writeEvent(event, payload);
    },
    writeMetadata(change) {
      if (isOpen()) ledger.writeMetadata(change);
    },
    fail: (error) => ledger.fail(error),
  };
}
