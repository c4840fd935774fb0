import { useEffect, useState } from "preact/hooks";
import type { Problem } from "../../protocol/api.ts";
import { act } from "../shell/hooks.ts";

const RETRY_MS = 3_000;

export interface Answered<Value> {
  /** The latest response. It is kept while the next one loads, to avoid flicker. */
  readonly value: Value | undefined;
  /** Whether `value` belongs to the current input. */
  readonly isCurrent: boolean;
  readonly problem: Problem | undefined;
}

/** Calls a read-only action, debounced by `afterMs`. Does nothing while `input` is undefined. */
export function useAnswer<Value>(name: string, input: object | undefined, afterMs: number): Answered<Value> {
  const question = JSON.stringify(input);
  const [last, setLast] = useState<{ question: string; value?: Value; problem?: Problem }>();
  useEffect(() => {
    if (input === undefined) return;
    const stop = new AbortController();
    const ask = async () => {
      const answer = await act<Value>(name, input, stop.signal);
      if (stop.signal.aborted) return;
      setLast(answer.ok ? { question, value: answer.value } : { question, problem: answer.problem });
      if (!answer.ok && answer.problem.code !== "invalid") timer = setTimeout(ask, RETRY_MS);
    };
    let timer = setTimeout(ask, afterMs);
    return () => {
      clearTimeout(timer);
      stop.abort();
    };
  }, [name, question, afterMs]);
  const isAsked = input !== undefined && last?.question === question;
  return {
    value: last?.value,
    isCurrent: isAsked && last.value !== undefined,
    problem: isAsked ? last.problem : undefined,
  };
}
