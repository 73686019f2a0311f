import { deepStrictEqual } from "node:assert";
import { mkdirSync, writeFileSync } from "node:fs";
import { homedir, hostname } from "node:os";
import { join, resolve } from "node:path";
import { format } from "oxfmt";
import { auditCluster } from "../../src/audit/report/audit.ts";
import { openSavedEvidence } from "../../src/run/engine/saved/saved-audit.ts";
import { FIXTURE_DIRECTORY, outcomeOf, pack, unpack } from "./fixture.ts";

const MAX_BYTES = 1_000_000;
/** A shorter text would occur by chance. */
const MIN_HIDDEN_LENGTH = 5;

/** Saves the run in a report directory as a fixture. `knownWrong` says what is wrong with its outcome. */
export async function saveFixture(
  directory: string,
  name: string,
  knownWrong?: string,
): Promise<void> {
  const saved = openSavedEvidence(directory);
  const local = [resolve(directory), process.cwd(), homedir(), hostname()];
  const fixture = pack(
    saved,
    local.filter(({ length }) => length >= MIN_HIDDEN_LENGTH),
  );
  const outcome = outcomeOf(await auditCluster(saved.source, saved.request));
  const { source, request } = unpack(fixture);
  deepStrictEqual(
    outcomeOf(await auditCluster(source, request)),
    outcome,
    "Packing has changed the outcome.",
  );
  if (fixture.length > MAX_BYTES) {
    throw new Error(
      `The fixture would have ${fixture.length} bytes, and the limit is ${MAX_BYTES}. Record a run with fewer --faults or a lower --rate.`,
    );
  }
  const path = join(FIXTURE_DIRECTORY, name);
  mkdirSync(FIXTURE_DIRECTORY, { recursive: true });
  writeFileSync(`${path}.br`, fixture);
  writeFileSync(
    `${path}.json`,
    (await format(`${path}.json`, JSON.stringify({ knownWrong, ...outcome }, null, 2))).code,
  );
  console.log(`${path}.br has ${fixture.length} bytes.`, outcome);
}
