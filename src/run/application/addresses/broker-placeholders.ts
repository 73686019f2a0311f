// `{brokers}`, `{brokers.json}` and `{brokers.N}`, which stand for the addresses of the brokers.
import { ClusterError } from "../../../client/errors.ts";

/** Does not match the `${brokers}` of a shell. */
const BROKERS = /(?<!\$)\{brokers(?:\.(json|\d+))?\}/g;

/** Replaces the placeholders. `brokers` is separated by commas. `checkBrokerNumbers` must have accepted the text. */
export function withBrokers(text: string, brokers: string): string {
  const addresses = brokers.split(",");
  return text.replaceAll(BROKERS, (placeholder, part: string | undefined) => {
    if (part === undefined) return brokers;
    if (part === "json") return JSON.stringify(addresses);
    return addresses[Number(part) - 1] ?? placeholder;
  });
}

/** Returns the numbers of the brokers whose addresses a text gets, counted from 1. */
export function brokerNumbersIn(text: string, brokerCount: number): number[] {
  const all = Array.from({ length: brokerCount }, (_, index) => index + 1);
  const numbers = [...text.matchAll(BROKERS)].flatMap(([, part = "json"]) =>
    part === "json" ? all : Number(part),
  );
  return [...new Set(numbers)];
}

/** Throws INVALID_ARGUMENT if a text names a broker that the cluster does not have. */
export function checkBrokerNumbers(text: string, brokerCount: number): void {
  const unknown = brokerNumbersIn(text, brokerCount).find((each) => each < 1 || each > brokerCount);
  if (unknown === undefined) return;
  const choices = brokerCount === 1 ? "{brokers.1}" : `{brokers.1} to {brokers.${brokerCount}}`;
  throw new ClusterError(
    "INVALID_ARGUMENT",
    `The cluster has no broker for {brokers.${unknown}}. Use ${choices}, or change the number of brokers with --nodes.`,
  );
}
