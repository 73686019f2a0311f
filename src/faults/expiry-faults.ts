// The faults that let a coordinator's timeout pass for the sender of a held request.
import type { ExpiryFaultKind } from "./model/faults.ts";
import type { StepContext } from "./step-context.ts";
import { EXPIRY_FAULTS } from "./table.ts";
import type { HeldRequest } from "./model/fault-target.ts";

/** The max number of requests to try. Some applications begin a transaction with each of them. */
const MAX_REQUESTS = 20;

/**
 * Injects the fault at the first request whose sender has something to expire, and resolves with that request,
 * which is still held. Resolves with null if there is none. `next` waits for another request.
 */
export async function expireSender(
  { session, log }: StepContext,
  kind: ExpiryFaultKind,
  first: HeldRequest,
  next: () => Promise<HeldRequest | null>,
): Promise<HeldRequest | null> {
  let request: HeldRequest | null = first;
  for (let count = 1; request !== null; count += 1) {
    if (await session.expire(kind, request)) return request;
    await session.release(request);
    request = count < MAX_REQUESTS ? await next() : null;
  }
  log(`Skipped ${kind}, because no ${first.api} request ${EXPIRY_FAULTS[kind].requirement}.`);
  return null;
}
