import type { BrokerIncarnation } from "./broker-fencing.ts";
import type { MetadataImage } from "../metadata/image.ts";

interface Session {
  readonly brokerEpoch: number;
  readonly lastContactMs: number;
  /** How far the broker has applied the metadata; -1: it has not said. */
  readonly metadataOffset: number;
  /** Once all active brokers have applied this, nobody asks the broker any more: it may stop. */
  readonly shutdownOffset: number | null;
  /** Of a broker that is fenced: once it has applied this, it knows all that was taken from it. */
  readonly fencingOffset: number | null;
}

const NO_OFFSETS = { shutdownOffset: null, fencingOffset: null };

/**
 * When the active controller last heard of each broker, by the monotonic clock. It is not in the log, and
 * nothing that is fenced follows from it alone (K16): an end of a session is a reason to append a fencing.
 * A new active controller begins with full sessions for all.
 */
export class BrokerSessions {
  readonly #sessionTimeoutMs: number;
  readonly #sessions = new Map<number, Session>();

  constructor({ sessionTimeoutMs }: { readonly sessionTimeoutMs: number }) {
    this.#sessionTimeoutMs = sessionTimeoutMs;
  }

  /** This node has become the active controller. */
  reset(image: MetadataImage, nowMs: number): void {
    this.#sessions.clear();
    const leaders = new Set<number>();
    for (const { partitions } of image.topicsById.values()) {
      for (const { leader } of partitions) leaders.add(leader);
    }
    for (const { brokerId, brokerEpoch, isFenced } of image.brokers.values()) {
      // Who is fenced and leads was about to start.
      const isAwaited = !isFenced || leaders.has(brokerId);
      if (isAwaited) this.touch({ brokerId, brokerEpoch, metadataOffset: -1 }, image, nowMs);
    }
  }

  /** A registration or a heartbeat has been decided; `image` contains what was decided. */
  touch(
    {
      brokerId,
      brokerEpoch,
      metadataOffset,
    }: BrokerIncarnation & { readonly metadataOffset: number },
    image: MetadataImage,
    nowMs: number,
  ): void {
    const known = this.#sessions.get(brokerId);
    // A heartbeat of an incarnation that is gone keeps nobody alive.
    if (known !== undefined && known.brokerEpoch > brokerEpoch) return;
    const before = known?.brokerEpoch === brokerEpoch ? known : NO_OFFSETS;
    const { isInControlledShutdown, isFenced } = image.brokers.get(brokerId) ?? {};
    this.#sessions.set(brokerId, {
      brokerEpoch,
      metadataOffset,
      shutdownOffset:
        isInControlledShutdown === true ? (before.shutdownOffset ?? image.offset) : null,
      fencingOffset: isFenced === true ? (before.fencingOffset ?? image.offset) : null,
      lastContactMs: nowMs,
    });
  }

  /** The incarnation is known to be gone (R16). */
  end({ brokerId, brokerEpoch }: BrokerIncarnation): void {
    if (this.#sessions.get(brokerId)?.brokerEpoch === brokerEpoch) this.#sessions.delete(brokerId);
  }

  has({ brokerId, brokerEpoch }: BrokerIncarnation, nowMs: number): boolean {
    const session = this.#sessions.get(brokerId);
    return session?.brokerEpoch === brokerEpoch && this.#deadlineMs(session) > nowMs;
  }

  /** Incarnations that were not heard of in time, longest first. They stay until `end`. */
  expired(nowMs: number): BrokerIncarnation[] {
    return [...this.#sessions]
      .filter(([, session]) => this.#deadlineMs(session) <= nowMs)
      .sort(([, a], [, b]) => a.lastContactMs - b.lastContactMs)
      .map(([brokerId, { brokerEpoch }]) => ({ brokerId, brokerEpoch }));
  }

  /** When the next session ends; null: there is none. */
  nextDeadlineMs(): number | null {
    const deadlines = [...this.#sessions.values()].map((session) => this.#deadlineMs(session));
    return deadlines.length === 0 ? null : Math.min(...deadlines);
  }

  /**
   * An offset not before the fencing of a broker that is fenced: where the log ended when it was first heard of since. That
   * stands still, so the broker gets there however much is decided meanwhile.
   */
  fencingOffset(image: MetadataImage, brokerId: number): number {
    return this.#sessions.get(brokerId)?.fencingOffset ?? image.offset;
  }

  /** Whether all that clients may be sent to have applied what the broker's controlled shutdown moved. */
  isShutdownKnown(image: MetadataImage, brokerId: number): boolean {
    const { shutdownOffset = null } = this.#sessions.get(brokerId) ?? {};
    return shutdownOffset !== null && this.haveAllApplied(image, shutdownOffset);
  }

  /** Whether all that clients may be sent to have said that they have applied the metadata up to there. */
  haveAllApplied(image: MetadataImage, offset: number): boolean {
    for (const broker of image.brokers.values()) {
      if (broker.isFenced || broker.isInControlledShutdown) continue;
      const session = this.#sessions.get(broker.brokerId);
      if ((session?.metadataOffset ?? -1) < offset) return false;
    }
    return true;
  }

  #deadlineMs({ lastContactMs }: Session): number {
    return lastContactMs + this.#sessionTimeoutMs;
  }
}
