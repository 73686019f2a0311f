import { ACL_OPERATIONS, CERTIFICATE_KINDS } from "../../../../kit/control/api/security-names.ts";
import type { Acl, SecurityInfo } from "../../../../kit/control/api/security.ts";
import { Input, Select } from "../../components/field.tsx";
import { control } from "../../data/client.ts";
import { useCluster } from "../../data/cluster.ts";
import { optionalNumberOf, textOf } from "../../text/form.ts";
import { capitalize } from "../../text/format.ts";
import type { FaultForm } from "./fault-form.ts";
import { NodeSelect } from "./node-select.tsx";

/** Returns the forms of the faults that apply to a cluster with this security. */
export function securityFormsOf({
  protocol,
  mechanism,
  users,
}: SecurityInfo): readonly FaultForm[] {
  return [
    ...(mechanism === null ? [] : [EXPIRE_SESSIONS]),
    ...(protocol.endsWith("SSL") ? [ROTATE_CERTIFICATE] : []),
    ...(users.length === 0 ? [] : [REVOKE_ACL, GRANT_ACL]),
  ];
}

const EXPIRE_SESSIONS: FaultForm = {
  label: "Expire sessions",
  description: "Expires SASL sessions, so that their clients must reconnect and authenticate.",
  Fields: () => (
    <>
      <UserSelect />
      <NodeSelect label="Node" name="node" none="All brokers" />
    </>
  ),
  submit: (form) =>
    control("expireSessions", {
      user: textOf(form, "user") === "*" ? undefined : textOf(form, "user"),
      nodes: [optionalNumberOf(form, "node") ?? "all"],
    }),
};

const ROTATE_CERTIFICATE: FaultForm = {
  label: "Rotate a certificate",
  description: "Gives brokers a new TLS certificate. Open connections are kept.",
  Fields: () => (
    <>
      <NodeSelect label="Node" name="node" none="All brokers" />
      <Select
        label="New certificate"
        name="to"
        choices={CERTIFICATE_KINDS}
        textOf={(kind) => capitalize(kind.replace("-", " "))}
      />
    </>
  ),
  submit: (form) =>
    control("rotateCertificate", {
      nodes: [optionalNumberOf(form, "node") ?? "all"],
      to: CERTIFICATE_KINDS.find((kind) => kind === textOf(form, "to")),
    }),
};

const REVOKE_ACL: FaultForm = {
  label: "Revoke an ACL",
  description: "Removes an ACL. Open connections lose the right too.",
  Fields: AclFields,
  submit: (form) => control("revokeAcl", aclOf(form)),
};

const GRANT_ACL: FaultForm = {
  label: "Grant an ACL",
  description: "Adds an ACL. One that denies overrides all that allow.",
  Fields: AclFields,
  submit: (form) => control("grantAcl", aclOf(form)),
};

function UserSelect() {
  const choices = [...(useCluster().security?.users ?? []), "*"];
  return (
    <Select
      label="User"
      name="user"
      choices={choices}
      textOf={(user) => (user === "*" ? "All users" : user)}
    />
  );
}

function AclFields() {
  return (
    <>
      <UserSelect />
      <Select label="Permission" name="permission" choices={["Allow", "Deny"]} />
      <Select label="Operation" name="operation" choices={ACL_OPERATIONS} />
      <Select
        label="Resource"
        name="resource"
        choices={["topic", "group", "transactionalId", "cluster"]}
        textOf={(type) => capitalize(type.replace("Id", " id"))}
      />
      <Input label="Name" name="name" initial="*" hint="* matches any name" isRequired />
      <Select label="Pattern" name="pattern" choices={["Literal", "Prefixed"]} />
    </>
  );
}

function aclOf(form: FormData): Acl {
  const resource = textOf(form, "resource");
  return {
    user: textOf(form, "user"),
    operations: ACL_OPERATIONS.filter((operation) => operation === textOf(form, "operation")),
    [resource]: resource === "cluster" || textOf(form, "name"),
    prefixed: textOf(form, "pattern") === "Prefixed",
    deny: textOf(form, "permission") === "Deny",
  };
}
