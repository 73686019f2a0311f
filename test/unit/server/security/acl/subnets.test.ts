import { expect, test } from "vitest";
import { AclRules } from "../../../../../src/server/security/acl/rules.ts";

// CreateAcls rejects a subnet, but an older data directory may have one.
test.each([
  ["127.0.0.0/8", "127.0.0.1", true],
  ["127.0.0.0/8", "128.0.0.1", false],
  ["2001:db8::/32", "2001:db8:0:0:0:a:0:1", true],
  ["2001:db8::/32", "0:0:0:0:0:0:0:1", false],
  ["::/0", "127.0.0.1", false],
  ["127.0.0.0/33", "127.0.0.0", false],
  ["a/b", "127.0.0.1", false],
])("a stored Deny for %s applies to %s: %s", (subnet, host, isDenied) => {
  const all = { resourceType: 2, resourceName: "t", patternType: 3, principal: "User:*" };
  const rules = new AclRules([
    { ...all, host: "*", operation: 2, permissionType: 3 },
    { ...all, host: subnet, operation: 4, permissionType: 2 },
  ]);
  const subject = { principal: "User:alice", host, isAllowedIfNoAclFound: false };
  expect(rules.allows(subject, "Write", "Topic", "t")).toBe(!isDenied);
});
