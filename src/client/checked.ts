import { errorName, KafkaError } from "../protocol/errors/kafka-error.ts";

/** Returns a part of a response. Throws KafkaError if the part is absent or has an error. */
export function checked<
  Part extends { readonly errorCode: number; readonly errorMessage?: string | null },
>(part: Part | undefined): Part {
  if (part?.errorCode === 0) return part;
  throw new KafkaError(errorName(part?.errorCode ?? -1), part?.errorMessage ?? undefined);
}
