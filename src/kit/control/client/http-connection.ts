import { must } from "../../../base/assert.ts";
import { ClusterError, type ClusterErrorBody } from "../../../client/errors.ts";
import { QUERIES, WAITING_MUTATIONS } from "../api/catalog.ts";
import { pathOf } from "../api/names.ts";
import type { OperationName, OutputOf } from "../api/operations.ts";
import type { ClusterInfo } from "../api/types.ts";
import { type CallInput, type Connection, toJson } from "./connection.ts";

/** A connection to a cluster through its HTTP control API. */
export class HttpConnection implements Connection {
  /** Is replaced after a failure to reach the control API, because later calls may reach it again. */
  closed = new AbortController();
  readonly #url: URL;
  readonly #token: string | undefined;
  #info: ClusterInfo | null = null;
  /** Resolves when the next mutation may be sent. HTTP by itself would not keep their order. */
  #lastMutation: Promise<void> = Promise.resolve();

  private constructor(url: URL, token: string | undefined) {
    this.#url = url;
    this.#token = token;
  }

  /** Connects to the control API at `url`. Rejects with ClusterError if no cluster responds there. */
  static async open(url: string, token?: string): Promise<HttpConnection> {
    if (!URL.canParse(url) || new URL(url).protocol !== "http:") {
      throw new ClusterError(
        "INVALID_ARGUMENT",
        `Invalid control URL "${url}"; expected one like http://127.0.0.1:9090/TOKEN`,
      );
    }
    const connection = new HttpConnection(new URL(url), token);
    await connection.#refreshInfo();
    return connection;
  }

  /** The info as of the end of the last call. */
  get info(): ClusterInfo {
    return must(this.#info, "the connection must be open");
  }

  async call<Name extends OperationName>(
    name: Name,
    input: CallInput<Name>,
  ): Promise<OutputOf<Name>> {
    const output = await (QUERIES.includes(name)
      ? this.#post(name, input)
      : this.#mutate(name, input));
    if (name !== "close") await this.#refreshInfo();
    return output;
  }

  async #mutate<Name extends OperationName>(
    name: Name,
    input: CallInput<Name>,
  ): Promise<OutputOf<Name>> {
    const previous = this.#lastMutation;
    let release = (): void => undefined;
    this.#lastMutation = new Promise((resolve) => (release = resolve));
    await previous;
    try {
      return await this.#post(name, input, WAITING_MUTATIONS.includes(name) ? release : undefined);
    } finally {
      release();
    }
  }

  async #refreshInfo(): Promise<void> {
    const info = await this.#post("info", {});
    // Behind a port mapping, the supervisor does not know the address at which it is reached.
    const controlUrl = info.controlUrl.replace(new URL(info.controlUrl).origin, this.#url.origin);
    this.#info = { ...info, controlUrl };
  }

  async #post<Name extends OperationName>(
    name: Name,
    input: CallInput<Name>,
    onSent?: () => void,
  ): Promise<OutputOf<Name>> {
    const { status, text } = await this.#exchange(pathOf(name), toJson(input), onSent);
    const body = parseObject(text);
    // The control API responds with the output of the operation that was named.
    if (body !== null && status === 200) return body as OutputOf<Name>;
    if (isErrorBody(body)) throw new ClusterError(body.code, body.message);
    throw new ClusterError(
      "CLOSED",
      `${this.#url.origin} is not a Holdfast control API: it responded with HTTP ${status}`,
    );
  }

  #exchange(
    path: string,
    body: string,
    onSent?: () => void,
  ): Promise<{ status: number; text: string }> {
    const headers = {
      "content-type": "application/json",
      ...(this.#token === undefined ? {} : { authorization: `Bearer ${this.#token}` }),
    };
    // An `import` of node:http also loads undici, which would delay each command of the CLI.
    const { request } = process.getBuiltinModule("node:http");
    return new Promise((resolve, reject) => {
      const fail = (cause: NodeJS.ErrnoException): void => {
        const message = `Cannot reach the control API at ${this.#url.origin} (${cause.message}). Check that the cluster is running.`;
        const error = new ClusterError("CLOSED", message, { cause });
        reject(error);
        // A connection can also break while the cluster goes on.
        if (cause.code !== "ECONNREFUSED") return;
        this.closed.abort(error);
        this.closed = new AbortController();
      };
      const url = this.#url.origin + this.#url.pathname.replace(/\/$/, "") + path;
      request(url, { method: "POST", headers, agent: false }, (response) => {
        let text = "";
        response.setEncoding("utf8").on("data", (part: string) => (text += part));
        response
          .on("error", fail)
          .on("end", () => resolve({ status: response.statusCode ?? 0, text }));
      })
        .on("error", fail)
        .end(body, onSent);
    });
  }
}

function parseObject(text: string): object | null {
  try {
    const value: unknown = JSON.parse(text);
    return typeof value === "object" ? value : null;
  } catch {
    return null;
  }
}

function isErrorBody(body: object | null): body is ClusterErrorBody {
  return body !== null && "code" in body && "message" in body;
}
