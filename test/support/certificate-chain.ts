import { readFileSync } from "node:fs";
import type { Identity } from "../../src/kit/targets/security/certificates.ts";

/** The certificate of a CA that is not a root. */
export const INTERMEDIATE_CA = read("intermediate-authority");

/** Nodes on 127.0.0.1, with their whole chains. The sibling's CA has the same root as `INTERMEDIATE_CA`. */
export const NODES = { intermediate: identityOf("intermediate"), sibling: identityOf("sibling") };

function identityOf(authority: string): Identity {
  const pem = read(`${authority}-node`);
  const chainStart = pem.indexOf("-----BEGIN CERTIFICATE");
  return { key: pem.slice(0, chainStart), cert: pem.slice(chainStart) };
}

function read(name: string): string {
  return readFileSync(`test/support/certificates/chain/${name}.pem`, "utf8");
}
