import type { Field, Fields, Message } from "../codec/schema.ts";

type Visit = (value: unknown, report: (code: number) => void) => void;

/**
 * Builds a function that reports every error code in a response, top-level and nested, as Kafka's
 * error metrics count them. It visits only the parts of the schema that contain an error code.
 */
export function errorCodesOf(
  message: Message,
): (value: object, report: (code: number) => void) => void {
  return visitorOf(message.fields) ?? (() => undefined);
}

/**
 * Builds the visitor for a struct, or returns null if the struct contains no error code at any
 * depth.
 */
function visitorOf(fields: Fields): Visit | null {
  const visits = Object.entries(fields).flatMap(([name, field]): Visit[] => {
    if (name === "errorCode") {
      // An omitted error code means NONE.
      return [(value, report) => report((value as { errorCode?: number }).errorCode ?? 0)];
    }
    // Only AddPartitionsToTxn and ShareFetch use these names.
    if (name === "partitionErrorCode" || name === "acknowledgeErrorCode") {
      return [(value, report) => report((value as Record<typeof name, number>)[name])];
    }
    const visit = partVisitorOf(field);
    if (visit === null) return [];
    return [(value, report) => visit((value as Readonly<Record<string, unknown>>)[name], report)];
  });
  if (visits.length === 0) return null;
  return (value, report) => {
    for (const visit of visits) visit(value, report);
  };
}

function partVisitorOf(field: Field): Visit | null {
  const { fields } = field.element ?? field;
  const visit = fields === null ? null : visitorOf(fields);
  if (visit === null) return null;
  return (value, report) => {
    if (Array.isArray(value)) for (const each of value) visit(each, report);
    else if (typeof value === "object" && value !== null) visit(value, report);
  };
}
