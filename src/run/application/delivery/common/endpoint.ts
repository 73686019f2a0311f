import { resolve } from "node:path";
import type { Clock } from "../../../../base/clock.ts";
import type { ClusterClient } from "../../../../client/cluster-client.ts";
import { validateTopicName } from "../../../../protocol/topic-names.ts";
import type { Content } from "../../../../audit/checks/evidence/id-matcher.ts";
import type { SavedValues } from "./request-step.ts";
import type { Saved } from "./saved.ts";

/** A place from which ids come, or at which they arrive. */
export interface Endpoint {
  /** The text of its option, such as `topic:orders`. */
  readonly name: string;
  readonly topic?: string;
  /** The absolute path of a file. */
  readonly path?: string;
  readonly url?: string;
}

/** The definition of one kind of feed, sink or source of accepted ids. */
export interface EndpointKind<Parsed extends Endpoint> {
  /** Its form in messages, such as "topic:NAME". */
  readonly form: string;
  /** Matches the start of an option of this kind. The rest is the argument of `parse`. */
  readonly prefix: RegExp;
  /** Throws an Error that says what is wrong with the argument. A relative path starts at `cwd`. */
  parse(argument: string, cwd?: string): Omit<Parsed, "name">;
}

/** The means of a run with which a feed or sink is opened. */
export interface EndpointContext {
  readonly clock: Clock;
  /** Creates a client for the cluster with this client id. Its user closes it. */
  readonly connect: (clientId: string) => ClusterClient;
  /** The real address of the run's schema registry: the user's, which may have a login, or else the cluster's. */
  readonly schemaRegistryUrl: string;
  /** The variables that the run adds to the environment of a command. */
  readonly env: Readonly<Record<string, string | undefined>>;
  /** The directory of a command. Default: the working directory. */
  readonly cwd?: string | undefined;
  /** The values that the option `setup` has saved so far. */
  readonly saved?: SavedValues;
  /** The values that reports must hide. A feed adds those that it saves. */
  readonly secrets?: Pick<Saved, "addSecrets" | "expect">;
  /** The number of instances of the application, without its drivers. */
  readonly instanceCount: number;
  /** Returns the growing list of the requests that have taken effect at the webhook in a variable, with an Error for each unreadable one. */
  readonly requestsTo: (variable: string) => readonly (Content | Error)[];
  /** Writes a line, given without a line break, to the stdin of a running instance. Resolves with whether it was written. */
  readonly writeStdin: (line: string) => Promise<boolean>;
}

// The syntax that a feed and a sink of one kind share.
export const TOPIC = { form: "topic:NAME", prefix: /^topic:/ };
export const FILE = { form: "file:PATH", prefix: /^file:/ };
export const STDOUT = { form: "stdout:REGEX", prefix: /^stdout:/ };
export const HTTP = { form: "an HTTP URL", prefix: /^(?=https?:)/ };

export function parseTopic(topic: string): { topic: string } {
  const problem = validateTopicName(topic);
  if (problem !== null) throw new Error(problem);
  return { topic };
}

export function parseFile(path: string, cwd = "."): { path: string } {
  return { path: resolve(cwd, path) };
}

export function parseUrl(url: string): { url: string } {
  if (!/^https?:\/\//.test(url) || !URL.canParse(url))
    throw new Error("Use a URL such as http://localhost:8080/orders");
  return { url };
}
