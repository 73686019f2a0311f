import { once } from "node:events";
import { type AddressInfo, createServer, type Socket } from "node:net";
import { onTestFinished } from "vitest";
import type { Address } from "../../../src/base/address.ts";
import { type Api, apiByKey, APIS } from "../../../src/protocol/apis.ts";
import type { Encodable, Message } from "../../../src/protocol/codec/schema.ts";
import { FrameDecoder } from "../../../src/protocol/frame.ts";
import { decodeRequestHeader, encodeResponseFrame } from "../../../src/protocol/header.ts";

interface Call<Res extends Message> {
  readonly socket: Socket;
  /** The request's frame. */
  readonly frame: Buffer;
  /** Encodes a valid response frame. */
  readonly frameOf: (body: Encodable<Res>) => Buffer;
  readonly respond: (body: Encodable<Res>) => void;
}

/** A server on a real socket whose handlers may misbehave. It advertises the APIs that have a handler. */
export class FakeBroker {
  address: Address = { host: "127.0.0.1", port: 0 };
  /** The requests so far, such as "Metadata v8". */
  readonly requests: string[] = [];
  readonly sockets: Socket[] = [];
  readonly #handlers = new Map<number, { api: Api; handle: (call: Call<Message>) => void }>();

  static async start(): Promise<FakeBroker> {
    const broker = new FakeBroker();
    const server = createServer((socket) => broker.#serve(socket));
    await once(server.listen(0, "127.0.0.1"), "listening");
    onTestFinished(() => {
      server.close();
      for (const socket of broker.sockets) socket.destroy();
    });
    broker.address = { host: "127.0.0.1", port: (server.address() as AddressInfo).port };
    return broker.on(APIS.apiVersions, ({ respond }) => {
      const apis = [...broker.#handlers.values()].map(({ api }) => ({ apiKey: api.key, ...api }));
      respond({ errorCode: 0, apiKeys: apis });
    });
  }

  on<Res extends Message>(api: Api<Message, Res>, handle: (call: Call<Res>) => void): this {
    this.#handlers.set(api.key, { api, handle });
    return this;
  }

  #serve(socket: Socket): void {
    const decoder = new FrameDecoder(1024 * 1024);
    this.sockets.push(socket.on("error", () => undefined));
    socket.on("data", (chunk: Buffer) => {
      for (const frame of decoder.push(chunk)) {
        const { apiKey, apiVersion, correlationId } = decodeRequestHeader(frame);
        const api = apiByKey(apiKey)!;
        const frameOf = (body: Encodable<Message>) =>
          Buffer.concat(encodeResponseFrame(api, apiVersion, correlationId, body));
        const respond = (body: Encodable<Message>) => void socket.write(frameOf(body));
        this.requests.push(`${api.name} v${apiVersion}`);
        this.#handlers.get(apiKey)!.handle({ socket, frame, frameOf, respond });
      }
    });
  }
}
