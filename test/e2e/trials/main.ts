import { setup as build } from "../../support/build.ts";
import { setup as installClients } from "../../support/stock-clients.ts";
import { type Asked, askedOf } from "./asked.ts";
import { runCells, summaryOfCells } from "./cells.ts";
import { Results, type Stamp } from "./results.ts";
import { runRounds, summaryOfRounds } from "./rounds.ts";

/**
 * npm run test:e2e:trials -- [--kill N] [--power N] [--cells all|NAME,…] [--results FOLDER]
 *
 * Rounds of kill -9 and power cuts, and cells of the durability matrix, on real processes (README.md). Goes on where the
 * results are. Exit code 1 when there is a violation in them, 2 when nothing that is known was asked for.
 */
const { rounds, cells, results: folder } = asked();

const stopping = new AbortController();
const stop = stopping.signal;
for (const signal of ["SIGINT", "SIGTERM"] as const) {
  process.once(signal, () => {
    console.log("it stops after this round, and looks at what was acked so far");
    stopping.abort();
  });
}

build();
await installClients();
let violations = 0;
for (const death of ["kill", "power"] as const) {
  const wanted = rounds[death];
  if (wanted === 0) continue;
  const page = { name: `${death}-rounds`, wanted: `${wanted} rounds` };
  const results = new Results(folder, page, summaryOfRounds);
  await orSayThatItIsDone(results, () => runRounds(results, death, { wanted, stop }));
  console.log(`${death} rounds of ${wanted}: ${JSON.stringify(results.summary)}`);
  violations += results.summary.violations;
}
if (cells !== null) {
  const results = new Results(folder, { name: "cells", wanted: cells.names }, summaryOfCells);
  await orSayThatItIsDone(results, () => runCells(results, { cells: cells.cells, stop }));
  console.log(`cells: ${JSON.stringify(results.summary)}`);
  violations += results.summary.violations;
}
// A client that has never come to its end must not keep it from ending.
process.exit(violations === 0 ? 0 : 1);

function asked(): Asked {
  try {
    return askedOf(process.argv.slice(2));
  } catch (error) {
    if (!(error instanceof TypeError)) throw error;
    console.error(`trials: ${error.message}`);
    return process.exit(2);
  }
}

/** Nobody shall take results of long ago for those of the code that is here. */
async function orSayThatItIsDone(
  { entries }: { readonly entries: readonly Stamp[] },
  run: () => Promise<void>,
): Promise<void> {
  const knownCount = entries.length;
  await run();
  if (entries.length > knownCount || stop.aborted) return;
  const commits = [...new Set(entries.map(({ commit }) => commit))].join(", ");
  console.log(
    `nothing was left to run: ${folder} has it all, of ${commits}; to run it anew: --results FOLDER`,
  );
}
