/** Settles like `promise`, or rejects with the signal's reason if it aborts first. `promise` keeps running. */
export async function untilAborted<T>(
  promise: Promise<T>,
  options: { readonly signal: AbortSignal },
): Promise<T> {
  const { signal } = options;
  const aborted = Promise.withResolvers<never>();
  const onAbort = () => aborted.reject(signal.reason);
  if (signal.aborted) onAbort();
  signal.addEventListener("abort", onAbort, { once: true });
  try {
    return await Promise.race([aborted.promise, promise]);
  } finally {
    signal.removeEventListener("abort", onAbort);
  }
}

/** Rejects with the signal's reason when it aborts. Never resolves. */
export function rejectWhenAborted(options: Abortable): Promise<never> {
  return untilAborted(new Promise<never>(() => undefined), options);
}

/** The options of a cancellable call, which rejects with the signal's reason. */
export interface Abortable {
  readonly signal: AbortSignal;
}
