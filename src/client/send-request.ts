import type { Api } from "../protocol/apis.ts";
import type { Encodable, Infer, Message, VersionRange } from "../protocol/codec/schema.ts";

/**
 * Sends a request to one broker, in the latest of `versions` that the broker supports. A number is the
 * latest version that the caller understands. Give a range if older versions would mean something else.
 */
export type SendRequest = <Req extends Message, Res extends Message>(
  api: Api<Req, Res>,
  versions: number | VersionRange,
  body: Encodable<Req>,
) => Promise<Infer<Res>>;
