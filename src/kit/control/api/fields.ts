// Flattens the schema of an input into the values that a command line can give.
import * as z from "zod";

type Schema = z.core.JSONSchema.JSONSchema;

/** The syntax of a single value. A `selector` is an integer if it has only digits, and otherwise a string. */
export type ValueType = "string" | "integer" | "number" | "boolean" | "selector" | "pairs" | "json";

/** One value of an operation's input. */
export interface Field {
  readonly name: string;
  /** The properties that lead to the object with this field. Empty unless that object is nested. */
  readonly parents: readonly string[];
  readonly type: ValueType;
  /** 0 for a single value, 1 for a list, and 2 for a list of lists. */
  readonly listDepth: number;
  readonly isRequired: boolean;
  /** Whether this is a boolean whose default is true. */
  readonly isOnByDefault: boolean;
  readonly description: string;
  /** The valid values. Empty unless the field is an enumeration. */
  readonly choices: readonly string[];
}

/**
 * Lists the fields of an object, including those of nested objects. A union of objects has the fields of all
 * its variants, and requires those that every variant requires.
 */
export function fieldsOf(input: z.ZodType): Field[] {
  return fieldsIn(variantsOf(z.toJSONSchema(input, { io: "input" })), [], true);
}

function fieldsIn(
  objects: readonly Schema[],
  parents: readonly string[],
  isParentRequired: boolean,
): Field[] {
  const names = new Set(objects.flatMap(({ properties = {} }) => Object.keys(properties)));
  return [...names].flatMap((name): Field | Field[] => {
    const schemas = objects.flatMap(({ properties }) => schemasIn(properties?.[name]));
    const variants = schemas.flatMap(variantsOf);
    const isRequired =
      isParentRequired && objects.every(({ required = [] }) => required.includes(name));
    if (variants.every(({ properties }) => properties !== undefined)) {
      return fieldsIn(variants, [...parents, name], isRequired);
    }
    return {
      name,
      parents,
      isRequired,
      isOnByDefault: schemas.some((schema) => schema.default === true),
      description: schemas.find((schema) => schema.description !== undefined)?.description ?? "",
      ...syntaxOf(variants),
    };
  });
}

function syntaxOf(variants: readonly Schema[]): Pick<Field, "type" | "listDepth" | "choices"> {
  const elements = variants.flatMap(({ items }) => schemasIn(items)).flatMap(variantsOf);
  if (elements.length > 0) {
    const element = syntaxOf(elements);
    // Commas cannot separate JSON values or pairs.
    return element.type === "json" || element.type === "pairs"
      ? { type: "json", listDepth: 0, choices: [] }
      : { ...element, listDepth: element.listDepth + 1 };
  }
  const values = variants.flatMap((variant) => variant.enum ?? [variant.const]);
  const choices = values.every((value) => typeof value === "string") ? [...new Set(values)] : [];
  return { type: typeOf(variants), listDepth: 0, choices };
}

function typeOf(variants: readonly Schema[]): ValueType {
  const type = [...new Set(variants.flatMap((variant) => variant.type ?? []))].toSorted().join(" ");
  if (type === "string" || type === "integer" || type === "number" || type === "boolean")
    return type;
  if (type === "integer string") return "selector";
  const isRecord =
    type === "object" && variants.every(({ properties }) => properties === undefined);
  return isRecord ? "pairs" : "json";
}

function variantsOf(schema: Schema): Schema[] {
  return (schema.oneOf ?? schema.anyOf)?.flatMap(variantsOf) ?? [schema];
}

/** JSON Schema also allows a boolean, or a list of schemas, where it expects a schema. */
function schemasIn(value: Schema["items"]): Schema[] {
  return [value].flat().filter((each) => typeof each === "object");
}
