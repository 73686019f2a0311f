// Scenarios in which the feed sends invalid or unusual inputs among ordinary ones.
import {
  INVALID_VARIANTS,
  type IrregularVariant,
  isInvalid,
  UNUSUAL_VARIANTS,
} from "../../timeline/variants.ts";
import type { FeedControl } from "../model/application.ts";
import { COMMITS, FETCHES, WRITES } from "../steps/steps.ts";
import type { Scenario, ScenarioRun, Situation } from "../model/types.ts";

/** For this long, a scenario sends one kind at a time, so that a finding names the right one. Then it sends the rest. */
const ONE_BY_ONE_MS = 5_000;
/** The ordinary inputs on either side of an irregular one. */
const NEIGHBOURS = [null, null];

/** Says what each kind of input is, for scenarios and reports. */
export const IRREGULAR_INPUTS: Readonly<Record<IrregularVariant, string>> = {
  tombstone: "a tombstone",
  empty: "an input with an empty value",
  truncated: "an input with a truncated value",
  "wrong-type": "an input with a value of the wrong type",
  "unknown-schema": "an input with an unknown schema id",
  "no-key": "a record without a key",
  large: "an input of 512 KiB",
  "repeated-headers": "a record with two headers of the same name",
  "old-timestamp": "a record whose timestamp is an hour old",
  gzip: "a record compressed with gzip",
  snappy: "a record compressed with snappy",
  lz4: "a record compressed with lz4",
  zstd: "a record compressed with zstd",
};

/** The kinds that a line or a request can have too. */
const OF_ANY_FEED = new Set(["empty", "truncated", "wrong-type", "unknown-schema", "large"]);

export const INVALID_INPUT: Scenario = {
  ...scenarioOf("each kind of invalid input", INVALID_VARIANTS),
  isDefault: true,
  isQuick: true,
};

export const UNUSUAL_INPUT: Scenario = scenarioOf(
  "each kind of valid, but unusual input",
  UNUSUAL_VARIANTS,
);

/** Each kind alone. */
export const IRREGULAR_INPUT_SCENARIOS = new Map(
  [...UNUSUAL_VARIANTS, ...INVALID_VARIANTS].map((variant) => [
    `${isInvalid(variant) ? "invalid" : "unusual"}-input-${variant}`,
    scenarioOf(IRREGULAR_INPUTS[variant], [variant]),
  ]),
);

function scenarioOf(subject: string, variants: readonly IrregularVariant[]): Scenario {
  const canFeed = ({ canVaryInput, hasTopicFeed }: Situation): boolean =>
    hasTopicFeed || (canVaryInput && variants.some((each) => OF_ANY_FEED.has(each)));
  return {
    description: `Among ordinary inputs, the feed sends ${subject}.`,
    estimatedMs: 6_000,
    apis: [...WRITES, ...FETCHES],
    needs: ["application"],
    isOnInput: true,
    stage: "irreversible",
    appliesTo: canFeed,
    async play(run) {
      const { feed } = run;
      const left = variants.filter((each) => feed?.variants.includes(each));
      if (feed === null || left.length === 0) {
        run.skip(`The feed cannot send ${subject}.`);
        return;
      }
      if (run.output === null && (await run.next(COMMITS)) === null) {
        run.skip("Neither a sink nor a commit would show that the application goes on.");
        return;
      }
      await run.allowTraffic();
      // A block would hold up the input that is in flight, and the run could not tell that from an earlier loss.
      await feed.whileDrained(() => Promise.resolve());
      const endMs = run.elapsedMs() + ONE_BY_ONE_MS;
      while (left.length > 0 && !(await run.isCancelled())) {
        await send(run, feed, left.splice(0, run.elapsedMs() < endMs ? 1 : left.length));
        if (await run.unblockApplication()) return;
      }
    },
  };
}

async function send(
  run: ScenarioRun,
  feed: FeedControl,
  variants: readonly IrregularVariant[],
): Promise<void> {
  const inputs = [...NEIGHBOURS, ...variants.flatMap((variant) => [variant, ...NEIGHBOURS])];
  const numbers = await feed.send(inputs);
  for (const variant of variants) {
    const outcome = numbers[inputs.indexOf(variant)] === null ? ", which was not accepted" : "";
    run.log(`The feed sent ${IRREGULAR_INPUTS[variant]}${outcome}.`);
  }
}
