// A call of the kit is right directly after any other, on every layout and in both profiles.
//
// Each seed plays a short random sequence of calls (sequence.ts) on a new cluster with the default timeouts, and
// compares each outcome (player.ts) with a model (model.ts). A failure prints the calls as code. HOLDFAST_SEED is the
// first seed. A seed repeats its choices but not the cluster's timing, so give a defect a scripted test in e2e/kit.
// The cancellations of scenarios have sequences of their own (cancellation.ts).
import { test } from "vitest";
import { type Random, SeededRandom } from "../../../src/base/random.ts";
import { type Cluster, type NodeRole, startCluster } from "../../../src/index.ts";
import { volume } from "../../support/volume.ts";
import { playCancellation } from "./cancellation.ts";
import { Model } from "./model.ts";
import { Player } from "./player.ts";
import { codeOf, Script } from "./script.ts";
import { playSequence } from "./sequence.ts";

const FIRST_SEED = Number(process.env["HOLDFAST_SEED"] ?? 1);

const BROKER: readonly NodeRole[] = ["broker"];
const CONTROLLER: readonly NodeRole[] = ["controller"];
const COMBINED = [...BROKER, ...CONTROLLER];
const LAYOUTS = Object.entries({
  "1 node": [COMBINED],
  "2 nodes": [COMBINED, COMBINED],
  "3 nodes": [COMBINED, COMBINED, COMBINED],
  "2 brokers and a controller": [BROKER, BROKER, CONTROLLER],
  "3 brokers and a controller": [BROKER, BROKER, BROKER, CONTROLLER],
});
const CLUSTERS = (["durable", "kafka"] as const).flatMap((profile) =>
  LAYOUTS.map(([name, layout]) => ({ name, layout, profile })),
);

testSeeds("seed", volume(200), (cluster, model, script, random) =>
  playSequence(new Player(cluster, model, script), random),
);
testSeeds("cancellation", volume(80), playCancellation);

function testSeeds(
  kind: string,
  count: number,
  play: (cluster: Cluster, model: Model, script: Script, random: Random) => Promise<void>,
): void {
  for (let seed = FIRST_SEED; seed < FIRST_SEED + count; seed += 1) {
    const { name, layout, profile } = CLUSTERS[seed % CLUSTERS.length]!;

    test.concurrent(`${kind} ${seed}: ${name} in the ${profile} profile`, async ({
      onTestFailed,
      onTestFinished,
    }) => {
      const script = new Script();
      // Unlike a catch, this also reports a call that never settles.
      onTestFailed(() => {
        throw new Error(
          `The last call of ${kind} ${seed} is wrong. send and sendTo are in test/e2e/sequences/clients.ts.\n\n` +
            `${script.toString()}\n\n` +
            `To repeat it: HOLDFAST_SEED=${seed} npx vitest run --project sequences -t "${kind} ${seed}:"`,
        );
      });
      const options = { profile, nodes: layout.map((roles) => ({ roles })) };
      const code = `const cluster = await startCluster(${codeOf(options)})`;
      const cluster = await script.add(code, () => startCluster(options));
      onTestFinished(() => cluster.close());

      await play(cluster, new Model(layout, profile), script, new SeededRandom(seed));
    });
  }
}
