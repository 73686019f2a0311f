import type { Uuid } from "../../base/ids.ts";

/** The topic lookups that the group request handlers need from the metadata image. */
export interface TopicLookup {
  topicId(name: string): Uuid | undefined;
  topicName(topicId: Uuid): string | undefined;
  /** Returns the topic's partition count, or undefined if the topic does not exist. */
  partitionCount(name: string): number | undefined;
}
