import { execFileSync } from "node:child_process";
import { fileURLToPath } from "node:url";
import { archiveKafkaClasses } from "./java.ts";

/** Vitest global setup that installs Kafka's Java tools, confluent-kafka and kcat. Idempotent. */
export async function setup(): Promise<void> {
  const script = fileURLToPath(new URL("kafka/setup.sh", import.meta.url));
  execFileSync("bash", [script], { stdio: ["ignore", "ignore", "inherit"] });
  await archiveKafkaClasses();
}
