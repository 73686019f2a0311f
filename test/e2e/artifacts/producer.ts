import { join } from "node:path";
import type { UserWithoutNode } from "./user.ts";

/** The part of each record's value that no shared file may contain. */
export const SECRET = "4111-1111-1111-1111";

const OPTIONS = "--feed stdin --expect topic:orders --faults unreplicated-tail";

/** The options and the command of a run that fails. It does not wait long for records that will never arrive. */
export const LOSSY = `${OPTIONS} --recovery-timeout 5s -- venv/bin/python producer/producer.py 1`;
/** Those of its twin, which passes. */
export const SAFE = `${OPTIONS} -- venv/bin/python producer/producer.py all`;

/** Installs a Python application, and its Kafka client, in the user's home directory. */
export async function installProducer(user: UserWithoutNode): Promise<void> {
  await user.copy(join(import.meta.dirname, "producer"));
  await user.outputOf("python3", ["-m", "venv", "venv"]);
  await user.outputOf("venv/bin/pip", ["install", "--requirement", "producer/requirements.txt"]);
}
