// Calls the bundled library with the command in its arguments, and prints one line of its own.
const { run } = require("holdfast-kafka");

const SIGNALS = ["SIGINT", "SIGTERM", "SIGHUP", "SIGQUIT"];

void run({ command: process.argv.slice(2), nodes: 1, faults: ["lost-ack"] }).then(
  ({ findings }) => {
    const handlers = SIGNALS.flatMap((signal) => process.listeners(signal));
    console.log(`${findings.map(({ kind }) => kind).join()}; ${handlers.length} signal handlers`);
  },
);
