// The options that only an exploration has, or to which it gives another meaning than a run does.
import type { Shard } from "../../report/exploration/types.ts";
import type { OptionDefinition } from "../option-table/definition.ts";
import * as values from "../option-table/values.ts";
import type { ExploreOptions } from "./options.ts";

export const EXPLORE_OPTIONS = {
  budgetMs: {
    type: {
      ...values.duration,
      schema: (kit) =>
        values.duration.schema(kit).refine((budgetMs) => budgetMs > 0, "must be a positive number"),
    },
    flag: "--budget <time>",
    help: "Begin no fault after this time, such as 90s, 1h or unlimited",
    default: 600_000,
  },
  depth: {
    type: {
      schema: ({ z }) => z.literal([1, 2]),
      parse: (text) =>
        ([1, 2] as const).find((each) => String(each) === text) ?? values.fail("Expected 1 or 2."),
    },
    flag: "--depth <1|2>",
    help: "1 tries single faults; 2 also adds a second fault during the recovery",
    default: 2,
  },
  shard: {
    type: {
      schema: ({ z, input }) =>
        input({ index: z.int().min(1), count: z.int().min(1) }).refine(
          ({ index, count }) => index <= count,
          "the index must not exceed the count",
        ),
      parse: parseShard,
    },
    flag: "--shard <I/N>",
    help: "Try only part I of N, counted from 1; holdfast merge combines the parts",
  },
  bail: {
    type: values.boolean,
    flag: "--bail",
    help: "End once the first failure has been shrunk",
  },
  fresh: {
    type: values.boolean,
    flag: "--fresh",
    help: "Discard an unfinished exploration instead of resuming it",
  },
  faults: {
    type: { ...values.names, schema: (kit) => values.names.schema(kit).min(1) },
    flag: "--faults <names>",
    help: "Try only these APIs, outcomes and scenarios, such as Produce, lost-response or leader-crash",
    defaultHelp: "all",
  },
  report: {
    type: values.text,
    flag: "--report <directory>",
    help: "Where to write the reports, the failures and the state from which to resume",
    default: "holdfast-exploration",
  },
} satisfies {
  readonly [Name in keyof ExploreOptions]?: OptionDefinition<NonNullable<ExploreOptions[Name]>>;
};

function parseShard(text: string): Shard {
  const [index = 0, count = 0] = /^(\d+)\/(\d+)$/.exec(text)?.slice(1).map(Number) ?? [];
  if (index >= 1 && index <= count) return { index, count };
  const hint = text.startsWith("0/")
    ? " Add 1 to an index that starts at 0, such as JOB_COMPLETION_INDEX."
    : "";
  return values.fail(`Expected I/N with I from 1 to N, such as 1/4.${hint}`);
}
