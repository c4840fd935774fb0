import { useEffect, useState } from "preact/hooks";
import type { Problem } from "../../protocol/api.ts";
import { act } from "../shell/hooks.ts";

const RETRY_MS = 3_000;

export interface QueryState<Value> {
  /** The latest response. It is kept while the next one loads, to avoid flicker. */
  readonly value: Value | undefined;
  /** Whether `value` belongs to the current input. */
  readonly isCurrent: boolean;
  readonly problem: Problem | undefined;
}

/** Calls a read-only action, debounced by `afterMs`. Does nothing while `input` is undefined. */
export function useQuery<Value>(name: string, input: object | undefined, afterMs: number): QueryState<Value> {
  const key = JSON.stringify(input);
  const [last, setLast] = useState<{ key: string; value?: Value; problem?: Problem }>();
  useEffect(() => {
    if (input === undefined) return;
    const stop = new AbortController();
    const load = async () => {
      const result = await act<Value>(name, input, stop.signal);
      if (stop.signal.aborted) return;
      setLast(result.ok ? { key, value: result.value } : { key, problem: result.problem });
      if (!result.ok && result.problem.code !== "invalid") timer = setTimeout(load, RETRY_MS);
    };
    let timer = setTimeout(load, afterMs);
    return () => {
      clearTimeout(timer);
      stop.abort();
    };
  }, [name, key, afterMs]);
  const isLatest = input !== undefined && last?.key === key;
  return {
    value: last?.value,
    isCurrent: isLatest && last.value !== undefined,
    problem: isLatest ? last.problem : undefined,
  };
}
