import type { Logger } from "../../../base/logger.ts";
import { Interception } from "../../../intercept/supervised/interception.ts";
import type { InterceptorHost, ProxyListener } from "../../wire/kafka/types.ts";
import type {
  NodeCallInput,
  NodeCallName,
  NodeCallOutput,
  NodeHandlers,
} from "../../../server/process/parent.ts";
import type { NodeListeners, SupervisedNode } from "./node.ts";

export interface ProxyHostOptions {
  readonly logger: Logger;
  /** Sends SIGKILL to the broker, for the request action `kill`. */
  readonly kill: () => void;
  readonly listener: Pick<ProxyListener, "isConnected" | "lagMetadata">;
}

/**
 * The host of a proxy listener's interceptor. It answers in the supervisor's process the calls that a Holdfast
 * broker answers over IPC. A node has one for as long as its broker is up.
 */
export class ProxyHost {
  readonly #node: SupervisedNode;
  readonly #listeners: NodeListeners;
  readonly #listener: ProxyHostOptions["listener"];
  readonly #interception: Interception;
  readonly #handlers: Partial<NodeHandlers>;
  #isClosed = false;

  constructor(node: SupervisedNode, listeners: NodeListeners, options: ProxyHostOptions) {
    this.#node = node;
    this.#listeners = listeners;
    this.#listener = options.listener;
    this.#interception = new Interception(options.logger, {
      // A request that outlives its broker must not be taken for one of the next process, which reuses the ids.
      notify: (message, onSent) => {
        if (this.#isClosed) return;
        listeners.onMessage(node, message);
        onSent?.();
      },
      crash: options.kill,
    });
    this.#handlers = {
      ...this.#interception.calls,
      isConnected: ({ clientPort }) => options.listener.isConnected(clientPort),
    };
  }

  /** Restores the node's faults and opens its ledger. The node must already pass its calls to this host. */
  begin(): InterceptorHost {
    this.#listeners.onSpawn(this.#node);
    const options = this.#listeners.newLedger(this.#node);
    if (options !== null) this.#interception.openLedger(options);
    return { faults: this.#interception.faults, ledger: this.#interception.ledger };
  }

  /**
   * Runs a call. All but `lagMetadata` are in force on return, before the promise resolves. The result is
   * undefined for a call that needs a Holdfast broker.
   */
  async call<Name extends NodeCallName>(
    name: Name,
    input: NodeCallInput<Name>,
  ): Promise<NodeCallOutput<Name> | undefined> {
    if (name === "lagMetadata") {
      // The name determines the input.
      await this.#listener.lagMetadata((input as NodeCallInput<"lagMetadata">).isLagging);
    }
    const handler: NodeHandlers[Name] | undefined = this.#handlers[name];
    return handler?.(input);
  }

  /** Closes the files. Call it before the node reports that it is down. */
  close(): void {
    this.#isClosed = true;
    this.#interception.close();
  }
}
