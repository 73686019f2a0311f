import { InvariantError } from "./assert.ts";

/**
 * The options for a fastify server whose routes have no JSON schema. Without them, fastify loads ajv and
 * fast-json-stringify as its schema compilers, which slows down every start.
 */
export const WITHOUT_SCHEMAS = {
  schemaController: {
    compilersFactory: { buildValidator: rejectSchema, buildSerializer: rejectSchema },
  },
};

function rejectSchema(): never {
  throw new InvariantError("a server without schema compilers has no route with a schema");
}
