import { InvariantError } from "../../../../../src/base/assert.ts";
import type { Encodable, Infer, Message } from "../../../../../src/protocol/codec/schema.ts";
import type { TypedApiHandler } from "../../../../../src/server/api/api-handler.ts";
import { call, FakeContext } from "../../api/handlers/support.ts";

/**
 * Calls a handler, round-tripping the request and response through the given version's wire format.
 */
export async function callBytes<Req extends Message, Res extends Message>(
  handler: TypedApiHandler<Req, Res>,
  apiVersion: number,
  request: Encodable<Req>,
): Promise<Infer<Res>> {
  const response = await call(handler, new FakeContext(apiVersion), request);
  if (typeof response === "symbol") throw new InvariantError("handler must return a response");
  return response;
}

/** Lists all API versions that the handler supports. */
export function versionsOf(handler: { readonly minVersion: number; readonly maxVersion: number }) {
  return Array.from(
    { length: handler.maxVersion - handler.minVersion + 1 },
    (_, index) => handler.minVersion + index,
  );
}
