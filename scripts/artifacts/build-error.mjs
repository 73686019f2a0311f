/** A failure that the user can remedy. Its message is printed without a stack trace. */
export class BuildError extends Error {}
