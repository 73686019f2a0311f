// Reads a broker's log file and prints the duration of its log recovery as a JSON object.
import { readFileSync } from "node:fs";

const lines = readFileSync(process.argv[2], "utf8").split("\n");
const text = lines.find((line) => line.includes("Finished recovering logs"));
if (text === undefined) throw new Error("The broker's log has no recovery message");
const { elapsedMs, scannedBytes } = JSON.parse(text);
console.log(
  JSON.stringify({ recovery_ms: elapsedMs, scanned_mib: Math.round(scannedBytes / 2 ** 20) }),
);
