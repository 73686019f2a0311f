// Any protocol over TCP, encrypted or not: a call is the client's bytes until the server sends, or the client goes on without that.
import type { Call, Framer, Link, Protocol } from "./protocol.ts";

export const TCP: Protocol = {
  name: "tcp",
  isStateless: false,
  hasGreeting: false,
  recognizes: () => true,
  open: (link) => new TcpFramer(link),
};

class TcpFramer implements Framer {
  readonly #link: Link;
  #call: Call | null = null;

  constructor(link: Link) {
    this.#link = link;
  }

  onRequest(bytes: Buffer): void {
    const request = { operation: "call", inputs: this.#link.inputsIn(bytes) };
    // A client that streams to a silent server would never begin another call, and so escape every fault.
    if (this.#link.isTargeted(request)) this.#end();
    else if (this.#call !== null && this.#link.isUnanswered()) {
      this.#call.result = { status: null, effect: "sent" };
      this.#end();
    }
    if (this.#call === null) {
      this.#call = this.#link.begin(request, bytes);
      return;
    }
    for (const input of request.inputs) this.#call.inputs.add(input);
    this.#link.send(bytes);
  }

  onResponse(bytes: Buffer): void {
    // Bytes that the server sends while the call is stalled belong to an earlier call.
    if (this.#call?.isSent !== true) {
      this.#link.respond(bytes);
      return;
    }
    this.#call.result = { status: null, effect: "applied" };
    this.#link.respond(bytes, this.#call);
    this.#end();
  }

  #end(): void {
    if (this.#call !== null) this.#link.end(this.#call);
    this.#call = null;
  }
}
