/** Kafka's value for an authorized-operations field that the client did not request. */
export const AUTHORIZED_OPERATIONS_OMITTED = -(2 ** 31);

/**
 * AclOperation bit set of every topic operation: read, write, create, delete, alter, describe,
 * describe configs and alter configs. There is no authorizer, so clients may do all of them.
 */
export const ALL_TOPIC_OPERATIONS = 0b1101_1111_1000;
/**
 * AclOperation bit set of every group operation: read, delete, describe, describe configs and alter
 * configs.
 */
export const ALL_GROUP_OPERATIONS = 0b1101_0100_1000;
/**
 * AclOperation bit set of every cluster operation: create, alter, describe, cluster action,
 * describe configs, alter configs and idempotent write.
 */
export const ALL_CLUSTER_OPERATIONS = 0b1_1111_1010_0000;
