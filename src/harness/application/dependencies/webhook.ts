import { once } from "node:events";
import { createServer, type IncomingMessage } from "node:http";
import type { AddressInfo } from "node:net";
import { buffer } from "node:stream/consumers";
import { brotliDecompressSync, unzipSync } from "node:zlib";
import type { Address } from "../../../base/address.ts";
import { textOfRecord } from "../../checks/evidence/id-matcher.ts";
import { LOOPBACK } from "../../targets/nodes/ports.ts";

const MAX_DECOMPRESSED_BYTES = 256 * 1024 ** 2;

/** The HTTP service behind `webhook:VARIABLE`. It accepts every request; the faults are its relay's. */
export class Webhook {
  /**
   * The URL and the body of each request that has taken effect. Headers are left out: they differ between the
   * attempts of one call, and a number in them, such as a length, could be taken for an id.
   */
  readonly requests: string[] = [];
  readonly #idempotencyKeys = new Set<string>();
  readonly #server = createServer(
    { keepAliveTimeout: 0, requestTimeout: 0 },
    (request, response) => {
      void this.#apply(request).then(
        () => response.writeHead(200, { "Content-Type": "application/json" }).end("{}"),
        () => response.writeHead(400).end(),
      );
    },
  );

  async listen(): Promise<Address> {
    await once(this.#server.listen(0, LOOPBACK), "listening");
    // A server that listens on a TCP port has an AddressInfo.
    return { host: LOOPBACK, port: (this.#server.address() as AddressInfo).port };
  }

  close(): void {
    this.#server.close().closeAllConnections();
  }

  /** Rejects, without an effect, if the body is incomplete or corrupt. */
  async #apply(request: IncomingMessage): Promise<void> {
    const { method, url, headers } = request;
    const body = decompress(await buffer(request), headers["content-encoding"]);
    const key = headers["idempotency-key"];
    if (key !== undefined) {
      const scopedKey = `${method} ${url} ${String(key)}`;
      if (this.#idempotencyKeys.has(scopedKey)) return;
      this.#idempotencyKeys.add(scopedKey);
    }
    this.requests.push(textOfRecord([url, body.toString()]));
  }
}

function decompress(body: Buffer, encoding: string | undefined): Buffer {
  const options = { maxOutputLength: MAX_DECOMPRESSED_BYTES };
  if (encoding === "gzip" || encoding === "deflate") return unzipSync(body, options);
  return encoding === "br" ? brotliDecompressSync(body, options) : body;
}
