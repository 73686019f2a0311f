// Fails a test that ends while its matcher is still at work. Both runners would drop the result of a matcher that is not awaited.

/** A test's context in Vitest, or the cluster or traffic of its fixture. */
interface TestHooks {
  readonly onTestFinished?: ((hook: () => void) => void) | undefined;
}

/** The fields that a matcher reads from the `this` that its runner gives it. */
export interface MatcherContext {
  readonly isNot?: boolean | undefined;
  /** Vitest's current test. */
  readonly task?:
    | {
        readonly concurrent?: boolean;
        readonly context: TestHooks;
      }
    | undefined;
  /** Returns Jest's current test, which fails if it has errors when it ends. */
  readonly currentTestIdentity?: (() => { readonly errors?: unknown[] } | undefined) | undefined;
}

/** Returns the result of a matcher, and fails its test if that ends first. A fixture's cluster or traffic knows that test. */
export function tiedToTest<T>(
  { task, currentTestIdentity }: MatcherContext,
  subject: object & TestHooks,
  result: Promise<T>,
): Promise<T> {
  const error = new Error(
    "The test has ended before toHaveNoDataLoss() had its result. Write `await` before the expect(), and give the test a timeout that is longer than the matcher's wait.",
  );
  const pending = currentTestIdentity?.()?.errors ?? [];
  pending.push(error);
  // Among concurrent tests, Vitest's global `expect` may name another test than the caller.
  const current = task?.concurrent === true ? undefined : task?.context;
  try {
    (subject.onTestFinished ?? current?.onTestFinished)?.(() => {
      if (pending.includes(error)) throw error;
    });
  } catch {
    // The caller is itself a hook of `onTestFinished`, in which Vitest takes no further one.
  }
  return result.finally(() => void pending.splice(pending.indexOf(error), 1));
}
