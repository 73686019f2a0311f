import type { SinkGap } from "../../../timeline/run-events.ts";
import type { EndpointKind } from "../common/endpoint.ts";
import type { Sink, SinkSpec, Visit } from "./sink.ts";

export const WEBHOOK_SINK: EndpointKind<SinkSpec> = {
  form: "webhook:VARIABLE",
  prefix: /^webhook:/,
  parse(variable) {
    if (!/^[A-Za-z_][\w.-]*$/.test(variable))
      throw new Error(
        "Name the variable from which the application reads the URL, as in webhook:PAYMENT_URL",
      );
    return {
      isPerRun: true,
      webhook: variable,
      open: ({ requestsTo }) => new WebhookSink(requestsTo(variable)),
    };
  },
};

/** The requests that have taken effect at an HTTP service of the run's. They are read from memory, so past all faults. */
class WebhookSink implements Sink {
  readonly #requests: readonly (string | Error)[];
  #error: Error | null = null;
  #position = 0;

  constructor(requests: readonly (string | Error)[]) {
    this.#requests = requests;
  }

  read(visit: Visit): Promise<void> {
    for (const request of this.#requests.slice(this.#position)) {
      if (typeof request === "string") visit(request, 0);
      else this.#error ??= request;
    }
    this.#position = this.#requests.length;
    return this.#error === null ? Promise.resolve() : Promise.reject(this.#error);
  }

  rewind(): void {
    this.#position = 0;
  }

  async readFinal(visit: Visit): Promise<readonly SinkGap[]> {
    this.rewind();
    await this.read(visit);
    return [];
  }
}
