import type { Api } from "../protocol/apis.ts";
import type { Encodable, Infer, Message } from "../protocol/codec/schema.ts";

/** Sends a request to one broker. Rejects with a ClusterError if there is no response. */
export type SendRequest = <Req extends Message, Res extends Message>(
  api: Api<Req, Res>,
  version: number,
  body: Encodable<Req>,
) => Promise<Infer<Res>>;
