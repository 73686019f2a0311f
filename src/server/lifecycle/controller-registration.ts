import { delay } from "../../base/clock.ts";
import type { Logger } from "../../base/logger.ts";
import type { TimerQueue } from "../../base/timer-queue.ts";
import { KafkaError } from "../../protocol/errors/kafka-error.ts";
import { CONTROLLER_REGISTRATION } from "../controller/broker-commands.ts";
import { featureFields } from "../controller/image-records.ts";
import { SUPPORTED_FEATURES } from "../controller/core/controller.ts";
import type { ControllerImage } from "../metadata/image.ts";
import type { MetadataManager } from "./metadata-manager.ts";

export interface ControllerRegistrationDependencies {
  readonly metadata: Pick<MetadataManager, "submitWithOffset" | "whenCommitted">;
  readonly timers: TimerQueue;
  readonly logger: Logger;
  /** Stops the retries when aborted. */
  readonly signal: AbortSignal;
}

const TIMEOUT_MS = 10_000;
const RETRY_BACKOFF_MS = 500;

/**
 * Registers this node as a controller, so that the active controller knows which features it supports
 * (KIP-919). Retries until the registration is committed in the local log, or the signal is aborted.
 * Logs a failure unless it repeats the previous one.
 */
export async function registerAsController(
  { metadata, timers, logger, signal }: ControllerRegistrationDependencies,
  { controllerId, incarnationId, endPoints }: Omit<ControllerImage, "features">,
): Promise<void> {
  const request = {
    controllerId,
    incarnationId,
    zkMigrationReady: false,
    listeners: [...endPoints],
    features: featureFields(SUPPORTED_FEATURES),
  };
  let lastFailure: string | null = null;
  do {
    try {
      const { lastOffset } = await metadata.submitWithOffset(
        CONTROLLER_REGISTRATION,
        request,
        TIMEOUT_MS,
      );
      await metadata.whenCommitted(lastOffset ?? -1);
      return;
    } catch (error) {
      if (!(error instanceof KafkaError)) throw error;
      if (!signal.aborted && error.message !== lastFailure) {
        logger.warn(
          { controllerId, error: error.errorName },
          `Failed to register as a controller; will retry: ${error.message}`,
        );
      }
      lastFailure = error.message;
    }
    await delay(timers, RETRY_BACKOFF_MS);
  } while (!signal.aborted);
}
