// How `holdfast init` completes a description: it guesses from one trial, and keeps the guesses that the next one confirms.
import { NEW_TOPIC_PARTITIONS } from "../../run/application/delivery/feeds/topic.ts";
import { SCHEMA_REGISTRY } from "../../faults/model/dependency.ts";
import type { Observation } from "../../run/engine/init/observation.ts";
import type { RunOptions } from "../../run/engine/options/options.ts";
import { FAILURE } from "../../run/engine/init/output-search.ts";
import { dependencyGuessesOf, type Guess, localServersOf, type Machine } from "./server-guesses.ts";

export const KAFKA_PORT = 9092;
/** An application that makes up a name at each start could prompt new guesses forever. */
const MAX_TRIAL_COUNT = 8;

/** A description, and the result of its trial. */
export interface Attempt {
  readonly options: RunOptions;
  readonly seen: Observation;
}

/** Resolves with the last attempt. `observe` runs a trial, and gets the names of the guesses that are new in it. */
export async function complete(
  given: RunOptions,
  machine: Machine,
  observe: (options: RunOptions, news: readonly string[]) => Promise<Observation>,
): Promise<Attempt> {
  const results = new Map<string, Observation>();
  const tried = new Set<string>();
  let kept: Guess[] = [];
  let added: Guess[] = [];
  for (;;) {
    const guesses = [...kept, ...added];
    const options = guesses.reduce((result, guess) => guess.apply(result), given);
    const news = added.map(({ name }) => name);
    for (const name of news) tried.add(name);
    // Dropping a wrong guess often leads back to a description that has had its trial.
    const seen = results.get(JSON.stringify(options)) ?? (await observe(runnable(options), news));
    results.set(JSON.stringify(options), seen);
    [kept, added] = [[...kept, ...added.filter((guess) => guess.holds(seen))], []];
    if (kept.length < guesses.length) continue;
    added = await nextGuesses({ options, seen }, machine, tried);
    if (added.length === 0 || results.size >= MAX_TRIAL_COUNT) return { options, seen };
  }
}

export function hasInput({ feed, accepted }: RunOptions): boolean {
  return (feed ?? accepted) !== undefined;
}

export function hasOutput({ expect, check }: RunOptions): boolean {
  return (expect ?? check) !== undefined;
}

/** Leaves out the options that are invalid until the input or the output is known. */
function runnable(options: RunOptions): RunOptions {
  const ofInput = ["key", "value", "schema", "keySchema", "wireFormat", "headers", "rate"];
  const ofSinks = ["accepted", "orExpect", "idAt", "outputsPerInput"];
  const early = [
    ...(hasInput(options) ? [] : [...ofInput, ...ofSinks, "expect", "check"]),
    ...(options.expect === undefined ? ofSinks : []),
  ];
  return Object.fromEntries(Object.entries(options).filter(([name]) => !early.includes(name)));
}

/** Returns the first group that has untried guesses. A relay must be in place before the search for the output. */
async function nextGuesses(
  attempt: Attempt,
  machine: Machine,
  tried: ReadonlySet<string>,
): Promise<Guess[]> {
  const { options, seen } = attempt;
  const lacksSink = seen.hasConnected && hasInput(options) && !hasOutput(options);
  const groups = [
    await brokerGuessesOf(attempt, machine),
    [
      ...topicGuessesOf(attempt),
      ...(await dependencyGuessesOf(seen.hasConnected ? seen.servers : [], options, machine)),
    ],
  ];
  if (lacksSink) {
    // A trial misses a connection that lasts for only one call.
    const unseen = await localServersOf(options, machine);
    groups.push(
      resultsOf(attempt).map(sinkGuess),
      await dependencyGuessesOf(unseen, options, machine),
      ...(seen.rejectsInput ? [] : fallbackSinkGuessesOf(attempt)),
    );
  }
  const untried = groups.map((group) => group.filter(({ name }) => !tried.has(name)));
  return untried.find(({ length }) => length > 0) ?? [];
}

/** An application that ignores the run's variables most likely has a local broker in its config. */
async function brokerGuessesOf({ options, seen }: Attempt, machine: Machine): Promise<Guess[]> {
  const { hasConnected, loggedBrokerPort: basePort = KAFKA_PORT } = seen;
  if (hasConnected || (options.basePort ?? options.compose) !== undefined) return [];
  if ((options.jobs ?? 1) > 1 || (await machine.isListening(basePort))) return [];
  return [
    {
      name: `base-port ${basePort}`,
      apply: (earlier) => ({ ...earlier, basePort }),
      holds: (next) => next.hasConnected,
    },
  ];
}

/** Guesses the topic to feed, and those that must exist. */
function topicGuessesOf({ options, seen }: Attempt): Guess[] {
  const input = hasInput(options) ? undefined : inputTopicOf(seen);
  // They get as many partitions as the topic of a feed, because a join requires that.
  const guesses = seen.missing.map((topic): Guess => ({
    name: `topic ${topic}`,
    apply: (earlier) => ({
      ...earlier,
      topics: { ...earlier.topics, [topic]: { partitions: NEW_TOPIC_PARTITIONS } },
    }),
    holds: () => true,
  }));
  if (input === undefined) return guesses;
  return guesses.concat({
    name: `feed topic:${input}`,
    apply: (earlier) => ({ ...earlier, feed: `topic:${input}` }),
    holds: ({ read }) => [...seen.read, ...read].includes(input),
  });
}

/** Returns the topic from which an application most likely takes its input. */
export function inputTopicOf(seen: Observation): string | undefined {
  const { read, written, lookedUp, missing, groups, exit } = seen;
  // A consumer whose lookup has only just created its topic waits for the next metadata, or fails.
  const isConsumer = groups.length > 0 || (exit !== undefined && exit.code !== 0);
  return [...read, ...(isConsumer && missing.length === 0 ? lookedUp : [])].find(
    (topic) => !written.includes(topic) && !FAILURE.test(topic),
  );
}

/** The application's own ids cannot be searched for, so each topic that it writes gets a trial. */
function resultsOf({ options, seen }: Attempt): readonly string[] {
  if (typeof options.feed === "string" || seen.reached.length > 0) return seen.reached;
  return seen.written.flatMap((topic) => (FAILURE.test(topic) ? [] : `topic:${topic}`));
}

/** Returns the groups to try in turn if no topic or table has an id. */
function fallbackSinkGuessesOf({ options, seen }: Attempt): Guess[][] {
  const { written, lookedUp, servers, called, stores, files, lines } = seen;
  const webhooks = stores
    .filter(({ name, protocol }) => protocol === "http" && options.dependencies?.includes(name))
    .map(({ name }) => webhookGuess(name));
  // If it has an output topic or calls a server, a file or stdout is likely only its log.
  const outputs = [...written, ...lookedUp, ...servers, ...called];
  if (outputs.some((name) => name !== SCHEMA_REGISTRY && !FAILURE.test(name))) return [webhooks];
  // The last message about an input is the most likely to follow its processing.
  return [...files, ...lines.slice(-1)].map((sink) => [sinkGuess(sink)]);
}

function sinkGuess(sink: string): Guess {
  return {
    name: `expect ${sink}`,
    apply: (earlier) => ({ ...earlier, expect: [...(earlier.expect ?? []), sink] }),
    holds: ({ reached }) => reached.includes(sink),
  };
}

/** The run stands in for an HTTP server. That works unless the application needs the server's responses. */
function webhookGuess(variable: string): Guess {
  const guess = sinkGuess(`webhook:${variable}`);
  return {
    name: guess.name,
    apply: (earlier) => ({
      ...guess.apply(earlier),
      dependencies: earlier.dependencies?.filter((each) => each !== variable),
    }),
    holds: (seen) => guess.holds(seen) && !seen.rejectsInput && seen.problems.length === 0,
  };
}
