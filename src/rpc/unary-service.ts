import type { RpcService } from "../base/rpc.ts";
import { encodeHello, type Hello, checkHello } from "./hello.ts";
import { ProtobufError } from "./protobuf.ts";

/** Serves members of this cluster that ask one question a stream. `answer` may throw ProtobufError. */
export function unaryService(
  hello: () => Hello,
  answer: (question: Buffer) => Buffer | Promise<Buffer>,
): RpcService {
  return ({ bytes }) => {
    const result = checkHello(bytes, hello());
    if (result.kind === "rejected") return { kind: "rejected", message: result.message };
    return {
      kind: "admitted",
      answer: encodeHello(hello()),
      onStream: (stream) => ({
        onMessage: (question) => {
          const send = async (): Promise<void> => {
            try {
              stream.send(await answer(question));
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
