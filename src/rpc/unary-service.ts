import type { RpcService } from "../base/rpc.ts";
import { encodeHello, type Hello, checkHello } from "./hello.ts";
import { ProtobufError } from "./protobuf.ts";

/**
 * Creates a service for nodes of this cluster that send one request per stream and wait for its response.
 * If `handle` throws ProtobufError, the request was malformed and the stream is aborted. So is a stream with
 * a second request.
 */
export function unaryService(
  hello: () => Hello,
  handle: (request: Buffer) => Buffer | Promise<Buffer>,
): RpcService {
  return ({ bytes }) => {
    const result = checkHello(bytes, hello());
    if (result.kind === "rejected") return { kind: "rejected", message: result.message };
    let hasRequest = false;
    return {
      kind: "admitted",
      response: encodeHello(hello()),
      onStream: (stream) => ({
        onMessage: (request) => {
          if (hasRequest) {
            stream.destroy();
            return;
          }
          hasRequest = true;
          const send = async (): Promise<void> => {
            try {
              stream.send(await handle(request));
            } catch (error) {
              if (!(error instanceof ProtobufError)) throw error;
              stream.destroy();
            }
          };
          void send();
        },
        onEnd: () => undefined,
      }),
    };
  };
}
