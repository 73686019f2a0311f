// Prints the configs that the broker reads from the KAFKA_* variables as a properties file, each on one line.
// docker/Dockerfile bundles this script for docker/config.sh.
import { configFromEnvironment } from "../src/server/config/environment.ts";
import { ConfigError } from "../src/server/config/error.ts";

const ESCAPES = { "\\": "\\\\", "\r": "\\r", "\n": "\\n" };

try {
  for (const { key, value } of configFromEnvironment({ ...process.env, CLUSTER_ID: undefined }))
    console.log(`${key}=${value.replaceAll(/[\\\r\n]/g, (character) => ESCAPES[character])}`);
} catch (error) {
  if (!(error instanceof ConfigError)) throw error;
  console.error(`broker: invalid configuration: ${error.message}`);
  process.exitCode = 78;
}
