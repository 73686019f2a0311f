import type { RpcService } from "../base/rpc.ts";
import { encodeHello, type Hello, judgeHello } from "./hello.ts";
import { ProtobufError } from "./protobuf.ts";

/** Serves members of this cluster that ask one question a stream. `answer` may throw ProtobufError. */
export function answering(
  hello: () => Hello,
  answer: (question: Buffer) => Buffer | Promise<Buffer>,
): RpcService {
  return ({ bytes }) => {
    const verdict = judgeHello(bytes, hello());
    if (verdict.kind === "stranger") return { kind: "rejected", message: verdict.message };
    return {
      kind: "admitted",
      response: encodeHello(hello()),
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
