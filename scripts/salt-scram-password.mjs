// Reads a value of `kafka-storage format --add-scram` from stdin, and prints it with a salt and the salted password
// (RFC 5802) in place of the password. docker/Dockerfile bundles this script for the image's kafka-storage.
import { pbkdf2Sync, randomBytes } from "node:crypto";
import { readFileSync } from "node:fs";
import { ConfigError } from "../src/server/config/error.ts";
import { generateSalt, parseBootstrapCredentials } from "../src/server/config/scram.ts";

try {
  const credentials = parseBootstrapCredentials(readFileSync(0, "utf8"));
  if (credentials.length === 0) throw new ConfigError("--add-scram needs a value.");
  console.log(credentials.map(withSaltedPassword).join(","));
} catch (error) {
  if (!(error instanceof ConfigError)) throw error;
  const message = error.message.replace("holdfast.bootstrap.scram.credentials", "--add-scram");
  console.error(`kafka-storage: ${message}`);
  process.exitCode = 1;
}

function withSaltedPassword({ mechanism, name, iterations, salt: givenSalt, secret }) {
  const salt = givenSalt ?? generateSalt({ bytes: randomBytes });
  const saltedPassword =
    secret.kind === "salted"
      ? secret.saltedPassword
      : pbkdf2Sync(secret.password, salt, iterations, mechanism.keyBytes, mechanism.digest);
  const fields = [
    `name="${name}"`,
    `iterations=${iterations}`,
    `salt="${salt.toString("base64")}"`,
    `saltedpassword="${saltedPassword.toString("base64")}"`,
  ];
  return `${mechanism.name}=[${fields.join(",")}]`;
}
