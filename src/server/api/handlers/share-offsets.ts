import { errorCode, errorMessage, type ErrorName } from "../../../protocol/errors/kafka-error.ts";

/** Returns the error fields of a response about share group offsets. The message defaults to Kafka's. */
export function errorFields(
  error: ErrorName | null,
  message?: string,
): { readonly errorCode: number; readonly errorMessage: string | null } {
  return error === null
    ? { errorCode: 0, errorMessage: null }
    : { errorCode: errorCode(error), errorMessage: message ?? errorMessage(error) };
}
