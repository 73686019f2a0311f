import { ClusterError } from "../../../../client/errors.ts";
import { userNamed } from "../../../control/api/client-config.ts";
import { SUPERVISOR_USER } from "../../../control/api/security-names.ts";
import type { Acl, CertificateKind } from "../../../control/api/security.ts";
import { bindingsOf, textOf } from "../../security/acls.ts";
import type { ClusterSecurity } from "../../security/cluster-security.ts";
import type { Admin } from "../admin/admin.ts";
import type { FaultHistory } from "./fault-history.ts";
import { asHoldfastNode } from "../../holdfast/node.ts";
import type { SupervisedNode } from "../../nodes/node.ts";
import {
  createAcls,
  deleteAcls,
  describeAcls,
  replaceScramUsers,
} from "../admin/security-admin.ts";
import { idsOf } from "../state/selectors.ts";

/** The end of the sentence "Node 2 got …". */
export const CERTIFICATES: Readonly<Record<CertificateKind, string>> = {
  valid: "a new certificate",
  expired: "an expired certificate",
  untrusted: "an untrusted certificate",
  "wrong-host": "a certificate for another host",
};

/**
 * A super user needs no ACL. This one tells a cluster whose ACLs were all revoked from one that has lost
 * its metadata.
 */
const SUPERVISOR_ACL: Acl = { user: SUPERVISOR_USER, operations: ["All"], cluster: true };

/** The operations on a cluster's users, ACLs, sessions and certificates. */
export class SecurityOperations {
  /** The rights that were taken away, by their text: each Allow that was removed, and each Deny that was added. */
  readonly aclFaults = new Map<string, Acl>();
  readonly #security: ClusterSecurity | null;
  readonly #history: FaultHistory;
  /** Whether a disk was wiped since the users and ACLs were last known to exist. */
  #mayHaveLostMetadata = false;

  constructor(security: ClusterSecurity | null, history: FaultHistory) {
    this.#security = security;
    this.#history = history;
  }

  /** Creates the users and ACLs of a starting cluster. If its options are unchanged, it keeps those it has. */
  async bootstrap(admin: Admin): Promise<void> {
    if (this.#security === null) return;
    await provision(admin, this.#security, { replaces: this.#security.hasNewOptions });
    this.#security.save();
  }

  onWipe(): void {
    this.#mayHaveLostMetadata = true;
  }

  /** Creates the users and ACLs again if every copy of the metadata log was wiped. */
  async restore(admin: Admin): Promise<void> {
    if (this.#security === null || !this.#mayHaveLostMetadata) return;
    await provision(admin, this.#security, { replaces: false });
    this.#mayHaveLostMetadata = false;
  }

  async grantAcl(admin: Admin, acl: Acl): Promise<void> {
    this.#checkUser("grant an ACL", acl.user);
    const bindings = bindingsOf(acl);
    const record = this.#history.prepare(
      acl.deny === true ? "deny-acl" : "grant-acl",
      `Added ACL: ${bindings.map(textOf).join("; ")}`,
    );
    await createAcls(admin, bindings);
    record();
    this.#onAclChange("added", acl);
    await admin.waitForMetadata();
  }

  async revokeAcl(admin: Admin, acl: Acl): Promise<void> {
    this.#checkUser("revoke an ACL", acl.user);
    const bindings = bindingsOf(acl);
    const existing = (await describeAcls(admin))
      .filter(({ principal }) => principal === `User:${acl.user}`)
      .map(textOf);
    // A revocation without effect would let a test pass that never met its fault.
    const missing = bindings.map(textOf).find((text) => !existing.includes(text));
    if (missing !== undefined) {
      // A client or a wipe may have removed a Deny.
      if (acl.deny === true) this.aclFaults.delete(missing);
      throw new ClusterError(
        "NOT_FOUND",
        `There is no ACL "${missing}". The user's ACLs are: ${existing.join("; ") || "none"}. ` +
          "To take away a part of a broader ACL, grant one with the option deny.",
      );
    }
    const record = this.#history.prepare(
      "revoke-acl",
      `Removed ACL: ${bindings.map(textOf).join("; ")}`,
    );
    await deleteAcls(admin, bindings);
    record();
    this.#onAclChange("removed", acl);
    await admin.waitForMetadata();
  }

  /** Returns the number of sessions that have expired on the brokers that are not paused. */
  async expireSessions(
    brokers: readonly SupervisedNode[],
    user: string | undefined,
  ): Promise<number> {
    if ((this.#security?.info.mechanism ?? null) === null)
      throw notSecured("expire sessions", "SASL", "sasl");
    if (user !== undefined) userNamed(this.#security?.credentials.users ?? [], user);
    const owner = user === undefined ? "all users" : `user ${user}`;
    this.#history.add("expire-sessions", `The SASL sessions of ${owner} expired`, brokers);
    const input = { user: user ?? null, exemptUser: SUPERVISOR_USER };
    const counts = await Promise.all(brokers.map((broker) => broker.call("expireSessions", input)));
    return counts.reduce<number>((sum, count) => sum + (count ?? 0), 0);
  }

  async rotateCertificate(
    brokers: readonly SupervisedNode[],
    kind: CertificateKind,
  ): Promise<void> {
    if (this.#security?.hasTls !== true) throw notSecured("rotate a certificate", "TLS", "tls");
    await Promise.all(brokers.map((broker) => asHoldfastNode(broker).renewCertificate(kind)));
    const subject = `${brokers.length === 1 ? "Node" : "Nodes"} ${idsOf(brokers)}`;
    const nodeIds = brokers.map(({ id }) => id);
    const record = this.#history.prepare(
      "rotate-certificate",
      `${subject} got ${CERTIFICATES[kind]}`,
      { nodeIds },
    );
    const failures = await Promise.all(
      brokers.map((broker) => broker.call("reloadCertificates", null)),
    );
    if (failures.some((each) => typeof each !== "string")) record();
    const failure = failures.find((each) => typeof each === "string");
    if (failure !== undefined)
      throw new ClusterError("INVALID_STATE", `Cannot rotate a certificate: ${failure}`);
  }

  #onAclChange(change: "added" | "removed", whole: Acl): void {
    const { topic, group, transactionalId, cluster, ...acl } = whole;
    const ofOptions = this.#security?.acls.flatMap(bindingsOf).map(textOf) ?? [];
    const parts = [{ topic }, { group }, { transactionalId }, { cluster }].flatMap((resource) =>
      acl.operations.map((operation) => ({ ...acl, ...resource, operations: [operation] })),
    );
    for (const part of parts) {
      for (const text of bindingsOf(part).map(textOf)) {
        const isNew = change === "added" && !ofOptions.includes(text);
        if (acl.deny === true ? isNew : change === "removed") this.aclFaults.set(text, part);
        else this.aclFaults.delete(text);
      }
    }
  }

  #checkUser(action: string, user: string): void {
    const users = this.#security?.credentials.users ?? [];
    if (users.length === 0) throw notSecured(action, "SASL or mutual TLS", "sasl");
    if (user !== "*") userNamed(users, user);
  }
}

/** Creates the users and ACLs of the options if the cluster has no ACL, or else only if it `replaces` them. */
async function provision(
  admin: Admin,
  security: ClusterSecurity,
  { replaces }: { readonly replaces: boolean },
): Promise<void> {
  const { users } = security.credentials;
  if (users.length === 0) return;
  const existing = await describeAcls(admin);
  if (existing.length > 0 && !replaces) return;
  await deleteAcls(admin, existing);
  const { mechanism } = security.info;
  if (mechanism === "scram-sha-256" || mechanism === "scram-sha-512")
    await replaceScramUsers(admin, mechanism, users);
  await createAcls(admin, [SUPERVISOR_ACL, ...security.acls].flatMap(bindingsOf));
  await admin.waitForMetadata();
}

function notSecured(action: string, feature: string, option: string): ClusterError {
  return new ClusterError(
    "INVALID_STATE",
    `Cannot ${action}: the cluster does not use ${feature}. Start it with security.${option}, or with --${option}.`,
  );
}
