import type { Clock } from "../../base/clock.ts";
import type { TimerQueue } from "../../base/timer-queue.ts";
import { codecFor } from "../../protocol/codec/codec.ts";
import { type ErrorName, KafkaError } from "../../protocol/errors/kafka-error.ts";
import type { Encodable, Infer, Message } from "../../protocol/codec/schema.ts";
import type { AppendedResult } from "../controller/core/active-controller.ts";
import type { ControllerResponse, ControllerApis, ControllerRequest } from "../controller/apis.ts";
import type { ControllerCommand } from "../controller/commands.ts";
import { MAX_FORWARDED_BYTES, toEnvelope } from "../controller/envelope.ts";
import type { Access } from "../security/acl/access.ts";

/** The client on whose behalf a command runs, or this node itself. */
export interface Requester {
  readonly access: Access;
  /**
   * Runs `callback` when the client's connection closes, or immediately if it already has. The
   * callback is dropped when the request completes.
   */
  onClose?(callback: () => void): void;
}

/** The transport for sending requests to the active controller on another node. */
export interface ControllerChannel {
  /**
   * Sends a request to the node that is believed to be the active controller. Rejects with
   * KafkaError:
   * - NOT_CONTROLLER: the request was not processed, because the controller is unknown, unreachable
   *   or no longer active.
   * - NETWORK_EXCEPTION or REQUEST_TIMED_OUT: the outcome is unknown.
   * - Any error with which the controller rejected the request.
   */
  request(request: ControllerRequest, timeoutMs: number): Promise<ControllerResponse>;
}

export interface ControllerClientDependencies {
  readonly apis: ControllerApis;
  readonly clock: Pick<Clock, "nowMs">;
  readonly timers: TimerQueue;
  /** The transport to the other controllers, or null if this node is the only one. */
  readonly channel: ControllerChannel | null;
  /** Whether this node is currently the active controller. */
  readonly isActive: () => boolean;
}

/** Delay before retrying a request while no active controller is reachable. */
const RETRY_BACKOFF_MS = 50;

/**
 * Errors after which a request is retried. As in Kafka's forwarding, that includes those with an
 * unknown outcome.
 */
const RETRIABLE_ERRORS: ReadonlySet<ErrorName> = new Set(["NOT_CONTROLLER", "NETWORK_EXCEPTION"]);

/**
 * Sends commands to the active controller, whether that is this node or another one, and retries
 * while there is none.
 */
export class ControllerClient {
  readonly #dependencies: ControllerClientDependencies;

  constructor(dependencies: ControllerClientDependencies) {
    this.#dependencies = dependencies;
  }

  /**
   * Runs a command on the active controller. A local command resolves once appended, and a
   * forwarded one once committed. If a response is lost the command is sent again, and sees the
   * effects of its first attempt.
   *
   * Rejects with KafkaError: the command's own error, an append error, or REQUEST_TIMED_OUT if no
   * controller responds within `timeoutMs` or before the requester disconnects. Rejects with
   * ProtocolError if the request is too large to forward.
   */
  run<Req extends Message, Res extends Message>(
    command: ControllerCommand<Req, Res>,
    request: Infer<Req>,
    timeoutMs: number,
    requester: Requester,
  ): Promise<AppendedResult<Infer<Res>>> {
    const { apis, channel } = this.#dependencies;
    if (channel === null) return apis.run(command, request, requester.access.subject);
    return this.#runWithRetries(channel, command, request, timeoutMs, requester);
  }

  async #runWithRetries<Req extends Message, Res extends Message>(
    channel: ControllerChannel,
    command: ControllerCommand<Req, Res>,
    request: Infer<Req>,
    timeoutMs: number,
    requester: Requester,
  ): Promise<AppendedResult<Infer<Res>>> {
    const { apis, clock, isActive } = this.#dependencies;
    const { key: apiKey, maxVersion: apiVersion, response } = command.api;
    const deadlineMs = clock.nowMs() + timeoutMs;
    const { subject } = requester.access;
    const client = { isConnected: true };
    requester.onClose?.(() => (client.isConnected = false));
    do {
      try {
        // Check on every attempt, since this node may have gained or lost leadership in the
        // meantime.
        if (isActive()) return await apis.run(command, request, subject);
        // A decoded message is always encodable, but the type checker cannot prove that for a
        // generic message.
        const body = codecFor(command.api.request, apiVersion).encode(
          request as Encodable<Req>,
          MAX_FORWARDED_BYTES,
        );
        const leftMs = Math.max(0, deadlineMs - clock.nowMs());
        const envelope = toEnvelope({ apiKey, apiVersion, body }, subject);
        const forwarded = await channel.request(envelope, leftMs);
        return {
          response: codecFor(response, apiVersion).decode(forwarded.body),
          lastOffset: forwarded.lastOffset,
          committed: Promise.resolve(),
        };
      } catch (error) {
        if (!(error instanceof KafkaError) || !RETRIABLE_ERRORS.has(error.errorName)) throw error;
        if (clock.nowMs() + RETRY_BACKOFF_MS >= deadlineMs) {
          const message = `No controller responded within ${timeoutMs} ms: ${error.message}`;
          throw new KafkaError("REQUEST_TIMED_OUT", message, { cause: error });
        }
      }
      await new Promise<void>((resolve) =>
        this.#dependencies.timers.after(RETRY_BACKOFF_MS, resolve),
      );
      // If the request itself has brought the controller down, a retry would do the same to the next.
    } while (client.isConnected);
    throw new KafkaError(
      "REQUEST_TIMED_OUT",
      "No controller responded before the connection began to close.",
    );
  }
}
