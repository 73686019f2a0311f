import { ClusterError, messageOf } from "../../../client/errors.ts";
import { locationsOf, parseIdLocation } from "../../../audit/checks/evidence/id-location.ts";
import { isSerial } from "../../../audit/checks/evidence/id-matcher.ts";
import type { Guarantee } from "../../../audit/checks/results/types.ts";
import type { IdAt } from "../../../timeline/run-events.ts";
import { withAddresses } from "../addresses/address-placeholders.ts";
import { filledScript } from "../execution/shell-placeholders.ts";
import type { DependencyOptions } from "../addresses/dependency-option.ts";
import { ACCEPTED_IN_FILE, ACCEPTED_IN_STDOUT, type AcceptedSpec } from "./accepted.ts";
import type { Endpoint, EndpointKind } from "./common/endpoint.ts";
import { type RequestStep, savedNamesOf } from "./common/request-step.ts";
import { parseSchemaFile, type SchemaFile } from "./common/schema-file.ts";
import { hasId, ID, namesIn, type Templates } from "./common/templates.ts";
import type { FeedSpec } from "./feeds/feed.ts";
import { FILE_FEED } from "./feeds/file.ts";
import { HTTP_FEED } from "./feeds/http.ts";
import { Inputs, type Schemas } from "./feeds/inputs.ts";
import { requestFeedOf } from "./feeds/requests.ts";
import { STDIN_FEED } from "./feeds/stdin.ts";
import { TCP_FEED } from "./feeds/tcp.ts";
import { TOPIC_FEED } from "./feeds/topic.ts";
import { EXEC_SINK } from "./sinks/exec.ts";
import { FILE_SINK } from "./sinks/file.ts";
import { HTTP_SINK } from "./sinks/http.ts";
import { sinkNamesOf } from "./sinks/names.ts";
import type { SinkSpec } from "./sinks/sink.ts";
import { STDOUT_SINK } from "./sinks/stdout.ts";
import { TOPIC_SINK } from "./sinks/topic.ts";
import { WEBHOOK_SINK } from "./sinks/webhook.ts";

const FEEDS = [TOPIC_FEED, HTTP_FEED, FILE_FEED, STDIN_FEED, TCP_FEED];
const ACCEPTED = [ACCEPTED_IN_STDOUT, ACCEPTED_IN_FILE];
const SINKS = [TOPIC_SINK, FILE_SINK, STDOUT_SINK, EXEC_SINK, WEBHOOK_SINK, HTTP_SINK];
/** The number of short numbers in a row that show serial ids. A random hexadecimal id may have only digits by chance. */
const SERIAL_ID_COUNT = 3;

/** The options that describe an application's input and output. */
export interface DeliveryOptions {
  /**
   * The destination of numbered input: `topic:NAME`, an HTTP URL, `file:PATH`, `stdin` or `tcp:PORT`. Or the HTTP requests
   * that make up each input. If one saves `id`, that id must arrive. Implies `service`.
   */
  readonly feed?: string | readonly RequestStep[] | undefined;
  /** The template of an input's key, which may have `{id}`, or `{key}` for three updates per key. Default: the id, or with `ordered` one key per partition. */
  readonly key?: string | undefined;
  /** The template of an input's value, with `{id}` or `{uuid}`. `{now}` is the time in ms. Default: `{"id":{id}}`. */
  readonly value?: string | undefined;
  /** The schema with which `value`, as JSON, is encoded: `FILE.avsc`, `FILE.proto`, `FILE.proto#Message` or `FILE.json`. */
  readonly schema?: string | undefined;
  /** The same for `key`. */
  readonly keySchema?: string | undefined;
  /** Whether an encoded key or value starts with its schema's id in the registry. Default: `"confluent"` for a topic. */
  readonly wireFormat?: "confluent" | "plain" | undefined;
  /** The templates of an input's record headers or HTTP headers, by name. */
  readonly headers?: Readonly<Record<string, string>> | undefined;
  /** Inputs per second. Default: 10, and fewer for an application that cannot keep up with that. */
  readonly rate?: number | undefined;
  /**
   * For an HTTP feed that reports a failure with a 2xx status: a regular expression that the body of a response must match
   * to accept the input. Of several requests, it applies to the last. Default: any body.
   */
  readonly acceptedBody?: string | undefined;
  /** Instead of `feed`, the ids for which the application has taken responsibility: `stdout:REGEX` or `file:PATH`. */
  readonly accepted?: string | undefined;
  /**
   * The sinks in all of which each accepted id must arrive: `topic:NAME`, `file:PATH`, `stdout:REGEX`, `exec:COMMAND`,
   * `webhook:VARIABLE` or an HTTP URL.
   */
  readonly expect?: readonly string[] | undefined;
  /** The sinks in any of which an id may arrive instead, such as a dead letter topic. */
  readonly orExpect?: readonly string[] | undefined;
  /**
   * Where an output has its id: a JSON Pointer, `column:NUMBER` or `pattern:REGEX`. A map has one for each kind of output, such
   * as `debit` and `credit`, and each input then needs one output of each kind. Give one entry for all sinks, or one for each
   * of `expect` and then `orExpect`. Required if the application's own ids are short numbers. Default: anywhere.
   */
  readonly idAt?: readonly (string | Readonly<Record<string, string>>)[] | undefined;
  /**
   * The number of different outputs that each input has: fewer are missing, and more are duplicates. With `"varies"`, one is
   * enough. Give one value for all of `expect`, or one for each. Default: as in the baseline, before the first fault.
   */
  readonly outputsPerInput?: readonly (number | "varies")[] | undefined;
  /**
   * For an output without ids, such as a count: a shell command that exits 0 if the output is right. It reads the inputs
   * of `feed` on stdin, as JSON lines with `id`, `status` (`accepted`, `uncertain` or `aborted`), `key` and `value`.
   */
  readonly check?: string | undefined;
  /** Decides whether duplicates and reordering fail the run. Default: `["at-least-once"]`. */
  readonly guarantee?: readonly Guarantee[] | undefined;
}

/** The input and output of an application. At most one of `feed` and `accepted` is set. */
export interface DeliverySpec {
  readonly feed: FeedSpec | null;
  readonly templates: Templates;
  readonly schemas: Schemas;
  /** Inputs per second, or null to adapt to the application. */
  readonly rate: number | null;
  readonly acceptedBody: RegExp | undefined;
  readonly accepted: AcceptedSpec | null;
  /** The command of the option `check`. */
  readonly check: string | null;
  readonly sinks: readonly (SinkSpec & {
    /** Its name on the timeline and in reports, which no other sink has. */
    readonly shortName: string;
    readonly isAlternative: boolean;
    readonly idAt: IdAt | undefined;
    readonly outputsPerInput: number | "varies" | undefined;
    /** Whether it has a value that the option `setup` saves, and so cannot be read before that. */
    readonly needsSetup: boolean;
  })[];
}

/** The options of a run that bear on its input and output. */
interface Options extends DeliveryOptions {
  readonly cwd?: string | undefined;
  readonly dependencies?: readonly (string | DependencyOptions)[] | undefined;
  readonly setup?: readonly Pick<RequestStep, "save">[] | undefined;
}

/** Parses the options that describe input and output. Throws ClusterError INVALID_ARGUMENT. */
export function deliverySpecOf(options: Options): DeliverySpec {
  const { value = `{"id":${ID}}`, headers = {}, rate = null, accepted, guarantee, cwd } = options;
  // Inputs that each have their own key have no order.
  const key = options.key ?? (guarantee?.includes("ordered") ? null : ID);
  const fill = (text: string): string => withAddresses(text, options.dependencies);
  const fillSink = (sink: string): string =>
    EXEC_SINK.prefix.test(sink)
      ? sink.replace(/(?<=:).*/s, (command) => filledScript(command, fill))
      : fill(sink);
  const sinksOf = (option: string, names: readonly string[] = [], isAlternative = false) =>
    names.map((name) => ({
      ...endpointOf(option, name, SINKS, cwd, fillSink(name)),
      isAlternative,
      needsSetup: savedNamesOf(options.setup).some((each) => namesIn(name, [each]).includes(each)),
    }));
  const feed = feedSpecOf(options);
  const shortNames = sinkNamesOf(options);
  const spec: DeliverySpec = {
    feed,
    templates: { key, value, headers },
    schemas: schemasOf(feed, options),
    rate,
    acceptedBody: acceptedBodyOf(feed, options),
    accepted: accepted === undefined ? null : endpointOf("--accepted", accepted, ACCEPTED, cwd),
    check: options.check === undefined ? null : filledScript(options.check, fill),
    sinks: [
      ...sinksOf("--expect", options.expect),
      ...sinksOf("--or-expect", options.orExpect, true),
    ].map((sink, index) => ({
      ...sink,
      shortName: shortNames[index] ?? sink.name,
      idAt: options.idAt?.[index] ?? options.idAt?.[0],
      outputsPerInput: sink.isAlternative
        ? undefined
        : (options.outputsPerInput?.[index] ?? options.outputsPerInput?.[0]),
    })),
  };
  checkCombination(spec);
  checkCommand(spec);
  checkDistinct(spec);
  checkIdAt(spec, options);
  checkOutputsPerInput(options);
  checkFeedOptions(spec.feed, options);
  checkRate(rate);
  if (feed !== null) {
    if (feed.requests === undefined) checkTemplates(feed, options);
    else checkRequests(feed, options);
    checkSchemas(feed, spec, options);
  }
  return spec;
}

/** Reads the schemas, and checks that the templates fit them. Rejects with ClusterError INVALID_ARGUMENT. */
export function checkSchemaFiles({ templates, schemas }: DeliverySpec): Promise<void> {
  return new Inputs(templates, schemas).load();
}

function feedSpecOf({ feed, cwd }: Options): FeedSpec | null {
  if (feed === undefined) return null;
  if (typeof feed === "string") return endpointOf("--feed", feed, FEEDS, cwd);
  try {
    return requestFeedOf(feed);
  } catch (error) {
    return fail(`Invalid feed. ${messageOf(error)}.`);
  }
}

function acceptedBodyOf(
  feed: FeedSpec | null,
  { acceptedBody }: DeliveryOptions,
): RegExp | undefined {
  if (acceptedBody === undefined) return undefined;
  if (feed?.carries !== "request")
    fail("--accepted-body needs an HTTP URL as --feed. Remove --accepted-body.");
  try {
    return new RegExp(acceptedBody);
  } catch (error) {
    return fail(`Invalid --accepted-body "${acceptedBody}". ${messageOf(error)}.`);
  }
}

/** Whether the application chooses the ids. Unlike fed ones, they may have any form, and recur in another trial. */
export function hasOwnIds({ feed }: DeliverySpec): boolean {
  return feed === null || feed.idPointer !== undefined;
}

/**
 * Whether the sinks can disagree about an input that was not accepted. Its id must be known without a response. An input of
 * several requests may have been sent in part, and is then not valid.
 */
export function showsDualWrites(spec: DeliverySpec): boolean {
  const expected = spec.sinks.filter(({ isAlternative }) => !isAlternative);
  return expected.length > 1 && !hasOwnIds(spec) && (spec.feed?.requests?.length ?? 1) === 1;
}

/** Throws ClusterError INVALID_ARGUMENT if the application's own ids are serial, and the sinks have no location for them. */
export function checkAssignedIds(spec: DeliverySpec, ids: readonly string[]): void {
  const { feed, sinks } = spec;
  const idPointer = feed?.idPointer ?? "";
  if (!hasOwnIds(spec) || sinks.every(({ idAt }) => idAt !== undefined)) return;
  if (ids.slice(0, SERIAL_ID_COUNT).filter(isSerial).length < SERIAL_ID_COUNT) return;
  fail(
    [
      `The application assigns short ids such as ${String(ids[0])}, which any other number in an output could match. ` +
        "Say where an output has its id, with a line like one of these in holdfast.yaml:",
      `  id-at: ${idPointer === "" ? "/id" : idPointer}`,
      "  id-at: column:1",
      String.raw`  id-at: pattern:saved order (\d+)`,
      ...(sinks.length > 1 ? ["If the sinks differ, give a list with one entry for each."] : []),
    ].join("\n"),
  );
}

/** `text` is the name without placeholders. It may have a password, so messages quote the name. */
function endpointOf<Parsed extends Endpoint>(
  option: string,
  name: string,
  kinds: readonly EndpointKind<Parsed>[],
  cwd: string | undefined,
  text = name,
): Omit<Parsed, "name"> & { readonly name: string } {
  const kind = kinds.find(({ prefix }) => prefix.test(text));
  if (kind === undefined) {
    const forms = kinds.map(({ form }) => form);
    fail(
      `Unknown ${option} "${name}". Use ${forms.slice(0, -1).join(", ")} or ${String(forms.at(-1))}.`,
    );
  }
  try {
    const argument = text.replace(kind.prefix, "");
    if (argument.trim() === "") fail(`Use ${kind.form}`);
    return { ...kind.parse(argument, cwd), name };
  } catch (error) {
    return fail(`Invalid ${option} "${name}". ${messageOf(error)}.`);
  }
}

function schemasOf(feed: FeedSpec | null, options: Options): Schemas {
  const fileOf = (flag: string, text: string | undefined): SchemaFile | undefined => {
    try {
      return text === undefined ? undefined : parseSchemaFile(flag, text, options.cwd);
    } catch (error) {
      return fail(`Invalid ${flag} "${String(text)}". ${messageOf(error)}.`);
    }
  };
  return {
    key: fileOf("--key-schema", options.keySchema),
    value: fileOf("--schema", options.schema),
    topic: options.wireFormat === "plain" ? undefined : feed?.topic,
  };
}

function checkSchemas(
  { carries, name }: FeedSpec,
  { templates, schemas: { key, value } }: DeliverySpec,
  { wireFormat }: DeliveryOptions,
): void {
  if (wireFormat !== undefined && key === undefined && value === undefined)
    fail("--wire-format needs a schema. Add --schema, or remove --wire-format.");
  if (wireFormat === "confluent" && carries !== "record")
    fail("--wire-format confluent needs topic:NAME as --feed. Remove --wire-format.");
  if (key !== undefined && templates.key === null)
    fail("--key-schema with --guarantee ordered needs keys that repeat. Add a --key without {id}.");
  if (value !== undefined && value.format !== "json-schema" && carries === "line") {
    fail(
      `${value.option} makes binary values, but each input of "${name}" is a line of text. Use topic:NAME or an HTTP URL as --feed.`,
    );
  }
}

function checkCombination({ feed, accepted, sinks }: DeliverySpec): void {
  if (feed !== null && accepted !== null) {
    fail(
      "--feed and --accepted exclude each other. Use --feed to have input supplied, or --accepted if the application has its own.",
    );
  }
  if (sinks[0]?.isAlternative === true)
    fail("--or-expect names an alternative to --expect. Add --expect for the regular output.");
  if (sinks.length > 0 && feed === null && accepted === null) {
    fail(
      "--expect needs the ids to look for. Add --feed to supply input, or --accepted for the application's own.",
    );
  }
  if (sinks.length === 0 && accepted !== null) {
    fail(
      "--accepted needs a sink in which to look for the ids. Add --expect, such as --expect topic:NAME.",
    );
  }
}

function checkCommand({ feed, check }: DeliverySpec): void {
  if (check?.trim() === "")
    fail("--check is empty. Pass a command that exits 0 if the output is right.");
  if (check !== null && feed === null)
    fail("--check compares the output with the inputs of --feed. Add --feed.");
}

function checkDistinct({ feed, accepted, sinks }: DeliverySpec): void {
  const source = feed ?? accepted;
  const seen = new Set<string>();
  for (const sink of sinks) {
    const identity = identityOf(sink);
    const option = sink.isAlternative ? "--or-expect" : "--expect";
    // A URL may take input by POST and list the output by GET.
    if (source !== null && sink.url === undefined && identity === identityOf(source)) {
      fail(
        `${option} "${sink.name}" is also the source of the ids, so every id would arrive. Name the application's output.`,
      );
    }
    if (seen.has(identity)) fail(`${option} "${sink.name}" is given twice. Remove one.`);
    seen.add(identity);
  }
}

function checkIdAt(spec: DeliverySpec, { idAt = [] }: DeliveryOptions): void {
  if (idAt.length === 0) return;
  if (spec.sinks.length === 0)
    fail("--id-at describes the sinks of --expect. Add --expect, or remove it.");
  if (idAt.length > 1 && idAt.length !== spec.sinks.length)
    fail(
      `--id-at has ${idAt.length} values. Give one for all sinks, or one for each --expect and then each --or-expect.`,
    );
  checkKinds(spec);
  for (const text of idAt.flatMap(locationsOf)) {
    try {
      parseIdLocation(text);
    } catch (error) {
      fail(`Invalid --id-at "${text}". ${messageOf(error)}.`);
    }
  }
}

function checkKinds(spec: DeliverySpec): void {
  for (const { shortName: name, idAt: kinds, outputsPerInput } of spec.sinks) {
    const count = locationsOf(kinds).length;
    if (count === 0)
      fail(`--id-at names no kind of output for ${name}. Add one, or give a location.`);
    if (typeof kinds === "object" && (outputsPerInput ?? count) !== count)
      fail(
        `--id-at requires one output of each kind in ${name}, but --outputs-per-input is ${String(outputsPerInput)}. Set it to ${count}, or remove it.`,
      );
  }
}

function checkOutputsPerInput({
  outputsPerInput: counts = [],
  expect = [],
}: DeliveryOptions): void {
  if (counts.length > 0 && expect.length === 0)
    fail("--outputs-per-input describes the sinks of --expect. Add --expect, or remove it.");
  if (counts.length > 1 && counts.length !== expect.length)
    fail(
      `--outputs-per-input has ${counts.length} values. Give one for all sinks, or one for each --expect.`,
    );
}

function identityOf(endpoint: Endpoint): string {
  return endpoint.path ?? endpoint.name;
}

function checkFeedOptions(
  feed: FeedSpec | null,
  { key, value, headers = {}, rate, schema, keySchema, wireFormat }: DeliveryOptions,
): void {
  const [header] = Object.keys(headers);
  const given: Record<string, unknown> = {
    "--key": key,
    "--value": value,
    "--schema": schema,
    "--key-schema": keySchema,
    "--wire-format": wireFormat,
    "--header": header,
    "--rate": rate,
  };
  const [option] = Object.entries(given).find(([, each]) => each !== undefined) ?? [];
  if (feed === null && option !== undefined)
    fail(`${option} describes the input of --feed. Add --feed, or remove ${option}.`);
  const { carries } = feed ?? {};
  for (const flag of ["--key", "--key-schema"])
    if (given[flag] !== undefined && carries !== "record")
      fail(`${flag} needs topic:NAME as --feed. Remove ${flag}.`);
  if (header !== undefined && carries === "line")
    fail("--header needs topic:NAME or an HTTP URL as --feed. Remove --header.");
}

function checkRate(rate: number | null): void {
  if (rate !== null && !(rate > 0 && Number.isFinite(rate)))
    fail(`Invalid --rate ${rate}. Use a number of inputs per second above 0.`);
}

function checkTemplates(feed: FeedSpec, { key, value = ID, headers = {} }: DeliveryOptions): void {
  const templates = [value, key, feed.url, ...Object.values(headers)];
  if (!templates.some((template) => hasId(template ?? ""))) {
    fail(`The --value template "${value}" has no ${ID}. Add it, as in {"id":${ID}}.`);
  }
  if (feed.carries === "request") checkHttpHeaders(headers);
  else if (feed.carries === "line" && value.includes("\n")) {
    fail(
      `The --value template has a line break, but each input of "${feed.name}" is one line. Remove the line break.`,
    );
  }
}

function checkRequests({ requests = [], idPointer }: FeedSpec, options: DeliveryOptions): void {
  const { value, schema, headers = {}, guarantee = [] } = options;
  if ((value ?? schema) !== undefined)
    fail("Each request of feed has its own body. Remove --value and --schema.");
  for (const { header } of requests) checkHttpHeaders({ ...headers, ...header });
  if (idPointer === undefined && !hasId(JSON.stringify([requests, headers])))
    fail(
      `No request of feed has ${ID}. Add it, or save the id that the application assigns, as in save: { id: /id }.`,
    );
  if (idPointer !== undefined && guarantee.includes("idempotent"))
    fail(
      `--guarantee idempotent sends an id twice, but the application assigns the ids. Put ${ID} in a request instead of saving id, or use exactly-once.`,
    );
}

function checkHttpHeaders(headers: Templates["headers"]): void {
  for (const [name, value] of Object.entries(headers)) {
    if (!/^[\w!#$%&'*+.^`|~-]+$/.test(name) || /[^\t -~]/.test(value)) {
      fail(
        `--header "${name}" is not a valid HTTP header. Use printable ASCII, and no spaces or colons in the name.`,
      );
    }
  }
}

function fail(message: string): never {
  throw new ClusterError("INVALID_ARGUMENT", message);
}
