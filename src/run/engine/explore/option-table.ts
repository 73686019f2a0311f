// The options that only an exploration has, or to which it gives another meaning than a run does.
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
