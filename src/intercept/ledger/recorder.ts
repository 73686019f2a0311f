import { must } from "../../base/assert.ts";
import { ignore } from "../../base/ignore.ts";
import { APIS } from "../../protocol/apis.ts";
import { errorName } from "../../protocol/errors/kafka-error.ts";
import type { ProduceRequest, ProduceResponse } from "../../protocol/messages/00-produce.ts";
import type {
  ShareFetchRequest,
  ShareFetchResponse,
} from "../../protocol/messages/78-share-fetch.ts";
import type { Struct } from "../../protocol/requests/layout.ts";
import {
  type Call,
  type CallContext,
  type CallResult,
  type Interceptor,
  NO_RESPONSE,
} from "../call.ts";
import type { FaultInjector } from "../faults/injector.ts";
import type { EventOrigin, PartitionRef, PartitionResult } from "./events.ts";
import type { LedgerHost } from "./host.ts";
import type { MetadataFeed } from "./metadata-changes.ts";
import { partitionRefOf, PartitionTable, type TopicKey } from "./partitions.ts";
import { DESCRIBERS, type EventBody, type RequestLookups } from "./requests.ts";
import { describeAcknowledgements, describeAcquisition } from "./shares.ts";

/** The request ids of one process start at its process id times this. */
const REQUEST_IDS_PER_PROCESS = 2 ** 32;
const NO_BYTES = Buffer.alloc(0);

export interface LedgerRecorderDependencies extends RequestLookups {
  readonly host: LedgerHost;
  readonly nodeId: number;
  readonly injector: Pick<FaultInjector, "intercept" | "faultIdOf">;
  readonly metadataFeed: MetadataFeed;
}

/** Records the end of a request. `sent` is the response that is about to be sent, or why there is none. */
type Finish = (sent: Exclude<CallResult, symbol> | "not-expected" | "dropped") => void;

/** The recording of a request in flight. */
interface Recording {
  readonly finish: Finish;
  /** Receives the handler's response, before a fault can withhold or change it. */
  readonly onServed?: (response: Struct) => void;
}

/** A partition of a Produce request. */
interface Produced {
  readonly key: TopicKey;
  readonly ref: PartitionRef;
  readonly batch: Buffer;
}

/**
 * Writes what clients send and receive to the ledger, for the audit. It wraps the fault
 * injector, so it sees a request that a fault drops, and the response as a fault has changed it.
 *
 * A Produce request is recorded before it takes effect, and a response before it is passed to the
 * socket. A SIGKILL therefore cannot hide anything that a client has seen.
 */
export class LedgerRecorder {
  readonly #dependencies: LedgerRecorderDependencies;
  /** The responses that acks=0 requests would have had. */
  readonly #withheld = new WeakMap<CallContext, object>();
  #nextRequestId: number;

  constructor(dependencies: LedgerRecorderDependencies) {
    this.#dependencies = dependencies;
    this.#nextRequestId = dependencies.host.processId * REQUEST_IDS_PER_PROCESS;
  }

  /** Runs a request through the fault injector, and records it. */
  readonly intercept: Interceptor = (call, connection) => {
    const recording = this.#guarded(() => this.#begin(call));
    const observed = recording?.onServed ? this.#observe(call, recording.onServed) : call;
    const result = this.#dependencies.injector.intercept(observed, connection);
    return recording ? this.#follow(call.context, result, recording.finish) : result;
  };

  /** Receives the offsets of an acks=0 request from the Produce handler. */
  readonly onResponseWithheld = (context: CallContext, response: object): void => {
    this.#withheld.set(context, response);
  };

  /** Records the changes of the metadata since the last call. */
  recordMetadata(): void {
    const { host, metadataFeed } = this.#dependencies;
    this.#guarded(() => {
      const change = metadataFeed(host.nowMs());
      if (change !== null) host.writeMetadata(change);
    });
  }

  #begin(call: Call): Recording | undefined {
    const { api, request, context } = call;
    const { host } = this.#dependencies;
    if (context.clientId === host.exemptClientId) return undefined;
    // The request was decoded with the schema of its API.
    if (api === APIS.produce)
      return { finish: this.#beginProduce(request as ProduceRequest, context) };
    if (api === APIS.shareFetch || api === APIS.shareAcknowledge) return this.#beginShare(call);
    const describe = DESCRIBERS.get(api)?.(request, this.#dependencies, context);
    if (describe === undefined) return undefined;
    const write = (sent: Parameters<Finish>[0], extra = {}): void =>
      this.#write(context, describe(typeof sent === "string" ? null : sent), extra);
    let effectMs: number | undefined;
    if (api === APIS.offsetCommit || api === APIS.txnOffsetCommit) {
      return {
        onServed: (response) => {
          effectMs = host.nowMs();
          write(response);
        },
        finish: (sent) => {
          if (effectMs === undefined) write(sent);
        },
      };
    }
    if (api !== APIS.endTxn) return { finish: write };
    return {
      onServed: (response) => {
        if (response["errorCode"] === 0) effectMs = host.nowMs();
      },
      finish: (sent) => write(sent, { effectMs }),
    };
  }

  /** The casts are safe because the request was decoded with the schema of its API, and the handler follows it too. */
  #beginShare({ api, request, context }: Call): Recording | undefined {
    const lookups = this.#dependencies;
    const shared = request as ShareFetchRequest;
    const arrivalMs = lookups.host.nowMs();
    this.#write(context, describeAcknowledgements(shared, lookups));
    if (api !== APIS.shareFetch) return undefined;
    const onServed = (response: Struct): void =>
      this.#write(
        context,
        describeAcquisition(shared, response as ShareFetchResponse, lookups, arrivalMs),
      );
    return { onServed, finish: ignore };
  }

  #write(context: CallContext, body: EventBody | null, extra = {}): void {
    if (body !== null)
      this.#dependencies.host.writeEvent(Object.assign(this.#originOf(context), body, extra));
  }

  /** Returns the call with a handler that also passes its response to `onServed`. */
  #observe(call: Call, onServed: (response: Struct) => void): Call {
    const handle = async (request: Struct): Promise<CallResult> => {
      const result = await call.handle(request);
      this.recordMetadata();
      if (typeof result !== "symbol") this.#guarded(() => onServed(result));
      return result;
    };
    return { api: call.api, request: call.request, context: call.context, handle };
  }

  /** Calls `finish` once, when it is certain whether the response is sent. */
  async #follow(
    context: CallContext,
    pending: Promise<CallResult>,
    finish: Finish,
  ): Promise<CallResult> {
    let isFinished = false;
    const finishOnce: Finish = (sent) => {
      if (isFinished) return;
      isFinished = true;
      // A partition acts on an image before the subscribers learn of it. The audit relies on finding
      // the leader epoch of every acknowledgement in the ledger.
      this.recordMetadata();
      this.#guarded(() => finish(sent));
    };
    context.onSent(() => finishOnce("dropped"));
    const result = await pending;
    if (typeof result !== "symbol") context.onSending(() => finishOnce(result));
    else finishOnce(result === NO_RESPONSE ? "not-expected" : "dropped");
    return result;
  }

  #beginProduce(request: ProduceRequest, context: CallContext): Finish {
    const { host, injector, topics } = this.#dependencies;
    const requestId = this.#nextRequestId++;
    const produced: Produced[] = [];
    for (const key of request.topicData) {
      for (const { index, records } of key.partitionData) {
        produced.push({ key, ref: partitionRefOf(topics, key, index), batch: records ?? NO_BYTES });
      }
    }
    const arrival = {
      kind: "produce" as const,
      requestId,
      acks: request.acks,
      transactionalId: request.transactionalId,
      partitions: produced.map(({ ref, batch }) => ({ sizeBytes: batch.length, ...ref })),
    };
    const batches = produced.map(({ batch }) => batch);
    host.writeEvent(Object.assign(this.#originOf(context), arrival), batches);

    return (sent) => {
      // A request that a fault has swallowed has not reached the handler, and has nothing withheld.
      const response = sent === "not-expected" ? (this.#withheld.get(context) ?? "dropped") : sent;
      const outcome = sent === "not-expected" ? "accepted" : "responded";
      const result = {
        kind: "produce-result",
        requestId,
        outcome: response === "dropped" ? "no-response" : outcome,
        faultId: injector.faultIdOf(context),
        // The handler and the injector both follow the schema of the response.
        partitions:
          response === "dropped" ? [] : this.#resultsOf(produced, response as ProduceResponse),
      } as const;
      host.writeEvent(Object.assign(this.#originOf(context), result));
    };
  }

  #resultsOf(produced: readonly Produced[], { responses }: ProduceResponse): PartitionResult[] {
    const results = new PartitionTable<(typeof responses)[number]["partitionResponses"][number]>();
    for (const topic of responses) {
      for (const result of topic.partitionResponses) results.add(topic, result.index, result);
    }
    return produced.map(({ key, ref }) => {
      const result = must(results.nextResult(key, ref.partition), "each partition has a result");
      const isSuccess = result.errorCode === 0;
      return {
        error: isSuccess ? null : errorName(result.errorCode),
        baseOffset: isSuccess ? result.baseOffset : -1,
        logStartOffset: isSuccess ? result.logStartOffset : -1,
        // The node may have learned of the topic while a fault delayed the request.
        ...(ref.topicId === null || ref.topic === ""
          ? partitionRefOf(this.#dependencies.topics, key, ref.partition)
          : ref),
      };
    });
  }

  #originOf({ connectionId, clientId }: CallContext): EventOrigin {
    const { host, nodeId } = this.#dependencies;
    return {
      timeMs: host.nowMs(),
      nodeId,
      connectionId: `${host.processId}/${connectionId}`,
      clientId: clientId ?? "",
    };
  }

  /** Runs a step of the recording. Its failure makes the audit incomplete, but never fails a request. */
  #guarded<T>(step: () => T): T | undefined {
    try {
      return step();
    } catch (error) {
      this.#dependencies.host.fail(error);
      return undefined;
    }
  }
}
