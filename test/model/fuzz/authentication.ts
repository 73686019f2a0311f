import assert from "node:assert/strict";
import { inspect } from "node:util";
import { type Random, randomBelow, SeededRandom } from "../../../src/base/random.ts";
import {
  bearerMessage,
  passwordOf,
  plainMessage,
  scramFinal,
  scramFirst,
  SECRET,
  TokenIssuer,
  USERS,
} from "../../support/sasl/credentials.ts";
import type { SaslPeer } from "../../support/sasl/peer.ts";
import { ISSUER, MAX_SESSION_MS, type SaslWorld, saslWorld } from "../../support/sasl/world.ts";
import { mutate, pick } from "./mutate.ts";
import type { Tally } from "./tally.ts";

// Fuzzes the authentication state machine with conversations: random sequences of handshakes, valid,
// forged and mutated tokens, ordinary requests and pauses, pipelined and fragmented at random.
// A model predicts each response, and the user as which each request is served.

const MECHANISMS = ["PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512", "OAUTHBEARER"];
const DEADLINE_MS = 10_000;
const PAUSES_MS = [1, 999, 1_000, DEADLINE_MS - 1, MAX_SESSION_MS - 1, MAX_SESSION_MS];
const MAX_STEPS = 24;

const tokensOf = (issuer: TokenIssuer) =>
  new Map<string, string>(USERS.map((sub) => [sub, bearerMessage(issuer.token({ sub }))]));
const VALID_TOKENS = tokensOf(ISSUER);
const FORGED_TOKENS = tokensOf(new TokenIssuer());

/** Runs `count` conversations. Each depends only on the seed and its index. */
export async function fuzzAuthentication(
  tally: Tally,
  { seed, start, count }: { readonly seed: string; readonly start: number; readonly count: number },
): Promise<void> {
  for (let index = start; index < start + count; index += 1) {
    const conversation = new Conversation(
      await saslWorld(),
      new SeededRandom(`${seed}/sasl/${index}`),
    );
    await conversation.run().catch((error: unknown) => {
      tally.violation(`conversation ${index} (${conversation.steps.join("; ")}): ${String(error)}`);
    });
    for (const step of conversation.steps) tally.outcome(step);
  }
}

interface Exchange {
  readonly mechanism: string;
  readonly user: string;
  readonly isRaw: boolean;
  /** Whether SCRAM's first message is still to be sent. */
  needsFirstRound: boolean;
}

class Conversation {
  /** The requests sent so far, with their expected outcomes. */
  readonly steps: string[] = [];
  readonly #world: SaslWorld;
  readonly #random: Random;
  readonly #peer: SaslPeer;
  readonly #pending: { readonly actual: Promise<string>; readonly expected: string }[] = [];

  // The model.
  #exchange: Exchange | null = null;
  #session: { readonly mechanism: string; readonly user: string; endMs: number } | null = null;
  #nextReauthenticationMs = 0;
  #isClosed = false;
  readonly #served: string[] = [];

  constructor(world: SaslWorld, random: Random) {
    this.#world = world;
    this.#random = random;
    const chunks = random.fork("chunks");
    this.#peer = world.connect((bytes) => {
      const cut = randomBelow(chunks, bytes.length);
      return [bytes.subarray(0, cut), bytes.subarray(cut)];
    });
  }

  async run(): Promise<void> {
    for (let step = 0; step < MAX_STEPS && !this.#isClosed; step += 1) {
      await this.#step();
      if (this.#oneIn(2)) await this.#check();
    }
    if (this.#isClosed) {
      // Not even valid credentials revive a connection.
      this.#expect("late request", this.#peer.produce(), "closed");
      this.#expect("late login", this.#peer.plain("alice"), "closed");
    }
    await this.#check();
    const { listeners, clock, logger, served } = this.#world;
    await listeners.close(0);
    assert.deepEqual(served, this.#served);
    assert.equal(listeners.budget.usedBytes, 0, "memory has leaked");
    assert.equal(clock.pendingCount, 0, "a timer has leaked");
    assert.doesNotMatch(inspect(logger.lines), new RegExp(`level: 'error'|${SECRET}|eyJhbGci`));
  }

  /** Usually does what a real client would, so that conversations reach the later states. */
  async #step(): Promise<void> {
    if (this.#oneIn(4)) await this.#arbitraryStep();
    else if (this.#exchange !== null) await this.#token(this.#exchange);
    else if (this.#session === null) this.#handshake();
    else await this.#arbitraryStep();
  }

  #arbitraryStep(): Promise<void> | void {
    return pick<() => Promise<void> | void>(this.#random, [
      () => this.#handshake(),
      () => this.#request("probe"),
      () => this.#request("produce"),
      () => this.#request("apiVersions"),
      () => (this.#exchange === null ? this.#surplusToken() : this.#mutatedToken(this.#exchange)),
      () => this.#pause(),
    ])();
  }

  #handshake(): void {
    const kept = this.#oneIn(4) ? null : this.#session;
    const { mechanism, user } = kept ?? {
      mechanism: pick(this.#random, [...MECHANISMS, "GSSAPI"]),
      user: pick(this.#random, USERS),
    };
    const isRaw = this.#oneIn(3);
    const expected = this.#predictHandshake({
      mechanism,
      user,
      isRaw,
      needsFirstRound: mechanism.startsWith("SCRAM"),
    });
    this.#expect("handshake", this.#peer.handshake(mechanism, isRaw ? 0 : 1), expected);
  }

  #predictHandshake(next: Exchange): string {
    if (this.#exchange !== null) return this.#closeWith("ILLEGAL_SASL_STATE");
    if (this.#session !== null) {
      if (this.#nowMs() < this.#nextReauthenticationMs) return "ILLEGAL_SASL_STATE";
      this.#nextReauthenticationMs = this.#nowMs() + 1_000;
    }
    if (next.mechanism === "GSSAPI") return this.#closeWith("UNSUPPORTED_SASL_MECHANISM");
    if ((this.#session ?? next).mechanism !== next.mechanism) return this.#closeWith("NONE");
    this.#exchange = next;
    return "NONE";
  }

  async #token(exchange: Exchange): Promise<void> {
    const { mechanism, user } = exchange;
    const isValid = !this.#oneIn(5);
    let actual = this.#peer.token(this.#message(exchange, isValid));
    if (exchange.needsFirstRound) {
      exchange.needsFirstRound = false;
      this.#expect("first round", actual, "NONE");
      await this.#check();
    } else if (isValid && (this.#session ?? exchange).user === user) {
      this.#expect(`${this.#session === null ? "login" : "renewal"} ${mechanism}`, actual, "NONE");
      this.#session = { mechanism, user, endMs: this.#nowMs() + MAX_SESSION_MS };
      this.#exchange = null;
    } else {
      if (mechanism === "OAUTHBEARER" && !isValid) {
        this.#expect("error challenge", actual, "NONE");
        actual = this.#peer.token(pick(this.#random, ["\u0001", VALID_TOKENS.get(user)!]));
      }
      this.#expect(
        isValid ? "other user" : "forgery",
        actual,
        this.#closeWith("SASL_AUTHENTICATION_FAILED"),
      );
    }
  }

  /** A mutated forgery may get a challenge or an error, but must never authenticate. */
  #mutatedToken(exchange: Exchange): void {
    const source = { bytes: Buffer.from(this.#message(exchange, false)), sites: [] };
    void this.#peer.token(mutate(this.#random, source, source).bytes);
    this.#expect("mutated token", this.#peer.probe(), this.#closeWith("closed"));
  }

  #message({ mechanism, user, needsFirstRound }: Exchange, isValid: boolean): string {
    const password = passwordOf(isValid ? user : "intruder");
    if (mechanism === "PLAIN") return plainMessage(user, password);
    if (mechanism === "OAUTHBEARER") return (isValid ? VALID_TOKENS : FORGED_TOKENS).get(user)!;
    if (needsFirstRound) return scramFirst(user);
    const options = isValid || this.#oneIn(2) ? { password } : { nonce: () => "other" };
    return scramFinal(mechanism, user, this.#peer.challenge, options);
  }

  #surplusToken(): void {
    const expected = this.#isLive() ? "ILLEGAL_SASL_STATE" : this.#closeWith("closed");
    this.#expect("surplus token", this.#peer.token(plainMessage("bob"), false), expected);
  }

  #request(kind: "probe" | "produce" | "apiVersions"): void {
    const isNew = this.#session === null && this.#exchange === null;
    const actual = this.#peer[kind]();
    if (kind === "apiVersions" && (isNew || this.#isLive())) {
      this.#expect(kind, actual, "NONE");
    } else if (this.#isLive()) {
      this.#served.push(this.#session!.user);
      this.#expect(kind, actual, "served");
    } else {
      this.#expect(kind, actual, this.#closeWith("closed"));
    }
  }

  async #pause(): Promise<void> {
    await this.#check();
    const pauseMs = pick(this.#random, PAUSES_MS);
    this.steps.push(`${pauseMs} ms`);
    this.#world.clock.advanceSync(pauseMs);
    this.#isClosed = this.#session === null && this.#nowMs() >= DEADLINE_MS;
    assert.equal(
      this.#peer.isClosed,
      this.#isClosed,
      "only the deadline closes a silent connection",
    );
  }

  #isLive(): boolean {
    return this.#exchange === null && this.#nowMs() < (this.#session?.endMs ?? 0);
  }

  /** Closes the model's connection, and returns its last response. Raw tokens carry no error. */
  #closeWith(outcome: string): string {
    this.#isClosed = true;
    return this.#exchange?.isRaw === true ? "closed" : outcome;
  }

  #expect(step: string, actual: Promise<string>, expected: string): void {
    this.steps.push(`${step}: ${expected}`);
    this.#pending.push({ actual: actual.catch(String), expected });
  }

  async #check(): Promise<void> {
    for (const { actual, expected } of this.#pending.splice(0)) {
      assert.equal((await actual).split(":")[0], expected);
    }
  }

  #nowMs(): number {
    return this.#world.clock.nowMs();
  }

  #oneIn(count: number): boolean {
    return randomBelow(this.#random, count) === 0;
  }
}
