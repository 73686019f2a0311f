import { expect, test } from "vitest";
import { authenticate } from "../../../src/client/sasl.ts";
import type { SendRequest } from "../../../src/client/send-request.ts";

test.each([
  ["ignores the client's nonce", "r=other,s=c2FsdA==,i=4096", "invalid SCRAM challenge"],
  ["requests a proof that is cheap to crack", "r=NONCE,s=c2FsdA==,i=1", "invalid SCRAM challenge"],
  ["requests hours of hashing", "r=NONCE,s=c2FsdA==,i=2000000000", "invalid SCRAM challenge"],
  ["sends no challenge", "", "invalid SCRAM challenge"],
  ["accepts any password", "r=NONCE,s=c2FsdA==,i=4096", "failed to prove"],
])("the SCRAM client rejects a broker that %s", async (_behavior, challenge, message) => {
  const broker = (_api: unknown, _version: number, { authBytes }: { authBytes?: Buffer }) => {
    const nonce = /^n,,.*,r=(.+)$/.exec(String(authBytes))?.[1];
    const reply = nonce === undefined ? "v=AAAA" : challenge.replace("NONCE", `${nonce}-broker`);
    return Promise.resolve({ errorCode: 0, sessionLifetimeMs: 0n, authBytes: Buffer.from(reply) });
  };
  const login = { mechanism: "scram-sha-256", username: "shop", password: "secret" } as const;
  await expect(authenticate(broker as unknown as SendRequest, login)).rejects.toThrow(message);
});
