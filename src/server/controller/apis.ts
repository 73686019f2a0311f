import { codecFor } from "../../protocol/codec/codec.ts";
import { KafkaError, ProtocolError } from "../../protocol/errors/kafka-error.ts";
import type { Infer, Message } from "../../protocol/codec/schema.ts";
import type { ActiveController, AppendedResult } from "./core/active-controller.ts";
import {
  ALTER_CONFIGS,
  type ControllerCommand,
  type ControllerContext,
  CREATE_PARTITIONS,
  CREATE_TOPICS,
  DELETE_TOPICS,
  ELECT_LEADERS,
  INCREMENTAL_ALTER_CONFIGS,
  UPDATE_FEATURES,
} from "./commands.ts";
import { BROKER_COMMANDS } from "./broker-commands.ts";
import { ALTER_CLIENT_QUOTAS } from "./client-quotas.ts";
import { PARTITION_COMMANDS } from "./partition-commands.ts";
import { QUORUM_COMMANDS } from "./quorum-commands.ts";
import { ALTER_USER_SCRAM_CREDENTIALS } from "./scram-credentials.ts";
import { AclAccess, type AclAccessDependencies } from "../security/acl/access.ts";
import type { AclSubject } from "../security/acl/rules.ts";
import { CREATE_ACLS, DELETE_ACLS } from "./acl-commands.ts";
import { fromEnvelope, MAX_FORWARDED_BYTES } from "./envelope.ts";

/**
 * A request forwarded to the active controller: a Kafka request body with its API key and version.
 */
export interface ControllerRequest {
  readonly apiKey: number;
  readonly apiVersion: number;
  readonly body: Buffer;
}

/** The active controller's response to a forwarded request. */
export interface ControllerResponse {
  /**
   * The metadata offset that a broker must apply to see the request's effect, or null if there is
   * nothing to wait for.
   */
  readonly lastOffset: number | null;
  readonly body: Buffer;
}

/**
 * Dispatches requests to the active controller, both this node's own and those forwarded by other
 * nodes.
 */
export class ControllerApis {
  readonly #controller: ActiveController;
  readonly #context: ControllerContext;
  readonly #denialLogger: AclAccessDependencies["denialLogger"];
  readonly #commands: ReadonlyMap<number, ControllerCommand>;

  constructor(
    controller: ActiveController,
    context: ControllerContext,
    denialLogger: AclAccessDependencies["denialLogger"],
  ) {
    this.#denialLogger = denialLogger;
    this.#controller = controller;
    this.#context = context;
    this.#commands = new Map(CONTROLLER_COMMANDS.map((command) => [command.api.key, command]));
  }

  /**
   * Runs a command and appends its records, before it returns unless the command has a `prepare` step.
   * `subject` is the client that the request comes from, or null if no ACLs apply. Rejects with KafkaError:
   * NOT_CONTROLLER, CLUSTER_AUTHORIZATION_FAILED, an append error, or whatever the command throws.
   */
  async run<Req extends Message, Res extends Message>(
    command: ControllerCommand<Req, Res>,
    request: Infer<Req>,
    subject: AclSubject | null,
  ): Promise<AppendedResult<Infer<Res>>> {
    if (command.prepare) await command.prepare(request, this.#authorize(command, subject));
    const context = this.#authorize(command, subject);
    const decided = this.#controller.run(command.decide(request, context));
    const { image } = this.#controller;
    if (image !== null) command.onAppended?.(request, decided.response, image, context);
    return decided;
  }

  /**
   * Handles a request forwarded by another node, and resolves once its records are committed.
   * Rejects with the errors of `run`, with UNSUPPORTED_VERSION for an unknown API, or with
   * ProtocolError for a malformed body.
   */
  async serve(forwarded: ControllerRequest): Promise<ControllerResponse> {
    const { apiKey, apiVersion, body, subject } = fromEnvelope(forwarded);
    const command = this.#commands.get(apiKey);
    if (command === undefined) {
      throw new KafkaError(
        "UNSUPPORTED_VERSION",
        `The controller does not support API key ${apiKey}.`,
      );
    }
    const { api } = command;
    if (apiVersion < api.minVersion || apiVersion > api.maxVersion) {
      throw new KafkaError(
        "UNSUPPORTED_VERSION",
        `The controller does not support version ${apiVersion} of ${api.name}.`,
      );
    }
    const request = codecFor(api.request, apiVersion).decode(body);
    const { response, lastOffset, committed } = await this.run(command, request, subject);
    await committed;
    try {
      const codec = codecFor(api.response, apiVersion);
      return { lastOffset, body: codec.encode(response, MAX_FORWARDED_BYTES) };
    } catch (error) {
      if (!(error instanceof ProtocolError) || error.kind !== "too-large") throw error;
      const message = "The request was processed, but its response is too large to forward.";
      throw new KafkaError("UNKNOWN_SERVER_ERROR", message, { cause: error });
    }
  }

  /** Returns the context in which the subject runs the command, or throws if it may not. */
  #authorize(
    { requires = "ClusterAction" }: Pick<ControllerCommand, "requires">,
    subject: AclSubject | null,
  ): ControllerContext {
    const context = this.#contextFor(subject);
    if (requires !== "per-resource" && !context.access.authorize(requires, "Cluster")) {
      throw new KafkaError("CLUSTER_AUTHORIZATION_FAILED");
    }
    return context;
  }

  /**
   * Authorizes against the image that the command will see, so no change can follow the revocation of
   * its right in the metadata log, however stale the forwarding broker is.
   */
  #contextFor(subject: AclSubject | null): ControllerContext {
    if (subject === null) return this.#context;
    const { image } = this.#controller;
    if (image === null) throw new KafkaError("NOT_CONTROLLER");
    const dependencies = { acls: () => image.acls, denialLogger: this.#denialLogger };
    return { ...this.#context, access: new AclAccess(dependencies, subject) };
  }
}

/** All the request types that the active controller handles. */
export const CONTROLLER_COMMANDS: readonly ControllerCommand[] = [
  CREATE_TOPICS,
  CREATE_PARTITIONS,
  DELETE_TOPICS,
  ELECT_LEADERS,
  CREATE_ACLS,
  DELETE_ACLS,
  UPDATE_FEATURES,
  ALTER_CONFIGS,
  INCREMENTAL_ALTER_CONFIGS,
  ALTER_CLIENT_QUOTAS,
  ALTER_USER_SCRAM_CREDENTIALS,
  ...PARTITION_COMMANDS,
  ...BROKER_COMMANDS,
  ...QUORUM_COMMANDS,
];
