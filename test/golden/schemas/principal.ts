import { bool, message, string } from "../../../src/protocol/codec/schema.ts";

/** Kafka's DefaultPrincipalData. */
export const defaultPrincipalData = message(
  "DefaultPrincipalData",
  { versions: "0", flexible: "0+" },
  { type: string(), name: string(), tokenAuthenticated: bool() },
);
