import type { EndpointKind } from "../common/endpoint.ts";
import { MemorySink } from "./memory.ts";
import type { SinkSpec } from "./sink.ts";

/** The requests that have taken effect at an HTTP service of the run's. They are read from memory, so past all faults. */
export const WEBHOOK_SINK: EndpointKind<SinkSpec> = {
  form: "webhook:VARIABLE",
  prefix: /^webhook:/,
  parse(variable) {
    if (!/^[A-Za-z_][\w.-]*$/.test(variable))
      throw new Error(
        "Name the variable from which the application reads the URL, as in webhook:PAYMENT_URL",
      );
    return {
      webhook: variable,
      open: ({ requestsTo }) => new MemorySink(requestsTo(variable)),
    };
  },
};
