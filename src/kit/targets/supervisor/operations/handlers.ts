import { ADMIN_OPERATIONS } from "./admin-operations.ts";
import { AUDIT_OPERATIONS } from "./audit-operations.ts";
import { FAULT_OPERATIONS } from "./fault-operations.ts";
import { NODE_OPERATIONS } from "./node-operations.ts";
import { QUERY_OPERATIONS } from "./query-operations.ts";
import type { Handlers } from "../supervisor.ts";

/** The implementation of each control operation. `Cluster` and `ClusterNode` document what they do. */
export const HANDLERS: Handlers = {
  ...NODE_OPERATIONS,
  ...FAULT_OPERATIONS,
  ...ADMIN_OPERATIONS,
  ...QUERY_OPERATIONS,
  ...AUDIT_OPERATIONS,
  async close(supervisor) {
    await supervisor.host.close();
    return {};
  },
};
