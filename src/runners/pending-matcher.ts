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
  /** The errors that Jest gives to the next test that ends. Before 30.5, it has no `currentTestIdentity`. */
  readonly suppressedErrors?: unknown[] | undefined;
}

/** Vitest 3 gives a matcher no `task`, but its worker has the current one. */
const globals = globalThis as { __vitest_worker__?: { current?: MatcherContext["task"] } };

function hooksOf(task = globals.__vitest_worker__?.current): TestHooks | undefined {
  // Among concurrent tests, Vitest's global `expect` may name another test than the caller.
  return task?.concurrent === true ? undefined : task?.context;
}

/** Returns the result of a matcher, and fails its test if that ends first. A fixture's cluster or traffic knows that test. */
export function tiedToTest<T>(
  { task, currentTestIdentity, suppressedErrors }: MatcherContext,
  subject: object & TestHooks,
  result: Promise<T>,
): Promise<T> {
  const error = new Error(
    "The test has ended before toHaveNoDataLoss() had its result. Write `await` before the expect(), and give the test a timeout that is longer than the matcher's wait. Concurrent tests in Jest need 30.5 or later.",
  );
  const pending = currentTestIdentity?.()?.errors ?? suppressedErrors ?? [];
  pending.push(error);
  try {
    (subject.onTestFinished ?? hooksOf(task)?.onTestFinished)?.(() => {
      if (pending.includes(error)) throw error;
    });
  } catch {
    // The caller is itself a hook of `onTestFinished`, in which Vitest takes no further one.
  }
  return result.finally(() => void pending.splice(pending.indexOf(error), 1));
}
