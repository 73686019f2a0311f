import type { Uuid } from "../../../../src/base/ids.ts";
import { errorName } from "../../../../src/protocol/errors/kafka-error.ts";
import { type MetadataImage, topicOverrides } from "../../../../src/server/metadata/image.ts";
import type { CheckResult } from "../../../../src/sim/runtime/check-result.ts";
import type { ReferenceLog } from "../../../../src/sim/cluster/reference-log.ts";

/**
 * The states that a topic may be in, according to the only client that changes it. A set has
 * several values when a lost response leaves the outcome unknown.
 */
export interface ExpectedTopic {
  readonly name: string;
  /** Whether the topic may exist. `mayBeGone` is whether it may be absent; both can be true. */
  mayExist: boolean;
  mayBeGone: boolean;
  topicId: Uuid | null;
  partitionCounts: Set<number>;
  /** The possible values of retention.ms. Null means that it is not set. */
  retentions: Set<string | null>;
  /**
   * Changes with an unknown outcome. They may still be applied at any time, because disconnecting
   * does not cancel a request.
   */
  readonly pendingChanges: { create: boolean; delete: boolean; readonly retentions: Set<string> };
  /** The requests and outcomes for this topic, included in findings. */
  readonly events: string[];
}

/**
 * Records the responses that admin clients received, and checks that the cluster metadata reflects
 * them.
 */
export class AdminHistory {
  readonly topics: ExpectedTopic[] = [];
  readonly deletedIds = new Set<Uuid>();
  ackedCount = 0;
  unknownCount = 0;
  rejectedCount = 0;
  readonly #result: CheckResult;
  readonly #reference: ReferenceLog;
  readonly #producerIds = new Set<number>();

  constructor(result: CheckResult, reference: ReferenceLog) {
    this.#result = result;
    this.#reference = reference;
  }

  newTopic(name: string): ExpectedTopic {
    const expected: ExpectedTopic = {
      name,
      mayExist: false,
      mayBeGone: true,
      topicId: null,
      partitionCounts: new Set(),
      retentions: new Set([null]),
      events: [],
      pendingChanges: { create: false, delete: false, retentions: new Set() },
    };
    this.topics.push(expected);
    return expected;
  }

  /**
   * Checks that no client sees NOT_CONTROLLER: every broker must forward admin requests to the
   * active controller.
   */
  onErrorCode(errorCode: number): void {
    const error = errorName(errorCode);
    this.#result.check(
      "forwarding",
      error !== "NOT_CONTROLLER",
      () => `A client received ${error}`,
    );
  }

  onProducerId(producerId: number): void {
    this.#result.check(
      "unique-producer-ids",
      !this.#producerIds.has(producerId),
      () => `Producer id ${producerId} was assigned twice`,
    );
    this.#producerIds.add(producerId);
    const { nextProducerId } = this.#reference.image;
    this.#result.check(
      "acked-metadata-survives",
      producerId < nextProducerId,
      () =>
        `Producer id ${producerId} was assigned, but only ids below ${nextProducerId} are committed`,
    );
  }

  /**
   * Checks that a change is already committed when it is acknowledged (invariant
   * `acked-metadata-survives`).
   */
  onAcked(expected: ExpectedTopic): void {
    this.ackedCount += 1;
    this.#check(expected, this.#reference.image, "when the change was acknowledged");
  }

  /**
   * Checks `image` against all acknowledged changes. `where` says in findings when the check was
   * made.
   */
  checkAll(image: MetadataImage, where: string): void {
    for (const expected of this.topics) this.#check(expected, image, where);
    for (const id of this.deletedIds) {
      this.#result.check(
        "deleted-topic-stays-deleted",
        !image.topicsById.has(id),
        () => `The deleted topic ${id} exists ${where}`,
      );
    }
  }

  #check(expected: ExpectedTopic, image: MetadataImage, where: string): void {
    const { name, mayExist, mayBeGone, topicId, partitionCounts, retentions } = expected;
    const topic = image.topicsByName.get(name);
    const check = (isRight: boolean, what: string): void =>
      this.#result.check(
        "acked-metadata-survives",
        isRight,
        () => `${name} ${what}, ${where}; ${expected.events.join("; ")}`,
      );
    if (topic === undefined) {
      check(mayBeGone, "is missing");
      return;
    }
    check(mayExist, "exists although it was deleted or never created");
    if (topicId !== null) check(topic.topicId === topicId, "has a different topic id");
    const count = topic.partitions.length;
    if (partitionCounts.size > 0) check(partitionCounts.has(count), `has ${count} partitions`);
    const retention = topicOverrides(image, name).get("retention.ms") ?? null;
    check(retentions.has(retention), `has retention.ms ${retention}`);
  }
}
