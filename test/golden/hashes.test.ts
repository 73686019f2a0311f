import { expect, test } from "vitest";
import { partitionForKey } from "../../src/client/partitioner.ts";
import { saltPassword } from "../../src/client/sasl.ts";
import { SCRAM_MECHANISMS } from "../../src/server/config/scram.ts";
import { scramKeysOf } from "../../src/server/security/sasl/scram.ts";
import { readVectors } from "./vectors.ts";

interface KeyVector {
  readonly keyHex: string;
  /** The key's partition, by the number of partitions. */
  readonly partition: Readonly<Record<string, number>>;
}

/** The salt and the keys are in base64. */
interface ScramVector {
  readonly mechanism: keyof typeof CLIENT_MECHANISMS;
  readonly user: string;
  readonly password: string;
  readonly salt: string;
  readonly iterations: number;
  readonly storedKey: string;
  readonly serverKey: string;
}

const CLIENT_MECHANISMS = {
  "SCRAM-SHA-256": "scram-sha-256",
  "SCRAM-SHA-512": "scram-sha-512",
} as const;

test("a key gets the partition that Java's producer chooses", () => {
  for (const { keyHex, partition } of readVectors<KeyVector>("murmur2")) {
    const key = Buffer.from(keyHex, "hex");
    const chosen = Object.keys(partition).map((count) => partitionForKey(key, Number(count)));
    expect(chosen, keyHex).toEqual(Object.values(partition));
  }
});

test.each(readVectors<ScramVector>("scram"))(
  "$mechanism derives Kafka's keys from the password of $user",
  async ({ mechanism, password, salt, iterations, storedKey, serverKey }) => {
    const parameters = { salt: Buffer.from(salt, "base64"), iterations };
    const salted = await saltPassword(CLIENT_MECHANISMS[mechanism], password, parameters);
    const brokerMechanism = SCRAM_MECHANISMS.find(({ name }) => name === mechanism)!;
    expect(scramKeysOf(brokerMechanism, salted)).toEqual({
      storedKey: Buffer.from(storedKey, "base64"),
      serverKey: Buffer.from(serverKey, "base64"),
    });
  },
);
