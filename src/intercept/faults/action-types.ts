/** The effect of a request fault on a matching request. */
export type RequestAction =
  | {
      /**
       * Responds with an error. With `"error"` the request has no effect; with
       * `"error-after-effect"` it takes effect first.
       */
      readonly action: "error" | "error-after-effect";
      /** The error's name in the Kafka protocol guide, such as `"NOT_LEADER_OR_FOLLOWER"`. */
      readonly error: string;
    }
  | {
      /**
       * - `"drop-request"`: closes the connection; the request has no effect.
       * - `"drop-response"`: the request takes effect, then the connection closes (a lost acknowledgement).
       * - `"blackhole"`: the request has no effect and gets no response; the connection stays open.
       * - `"kill"`, `"power-off"`: the node crashes or loses power right after it has sent the response.
       */
      readonly action: "drop-request" | "drop-response" | "blackhole" | "kill" | "power-off";
    }
  | {
      /**
       * - `"delay-request"`: the request takes effect after the delay, even if its client has disconnected.
       * - `"delay-response"`: the request takes effect at once, and its response is held back.
       * - `"throttle"`: the response has this `throttle_time_ms`, and the connection is muted for as long (KIP-219).
       */
      readonly action: "delay-request" | "delay-response" | "throttle";
      readonly delayMs: number;
    };
