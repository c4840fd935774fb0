/** The hooks through which views talk to the server. */
import { useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";
import { ACTIONS_PATH, type Header, type Problem } from "../../protocol/api.ts";
import { useCell } from "./cell.ts";
import { type PostResult, post } from "./post.ts";
import { header, subscribe } from "./stream.ts";

export interface FeedState<State> {
  /** Undefined before the first message, or after permission is denied. Kept during stream and store outages. */
  readonly state: State | undefined;
  /** Why the feed failed. The server retries it. */
  readonly problem: Problem | undefined;
}

const NOTHING = { state: undefined, problem: undefined } as const;

/**
 * Subscribes to the feed at `address` (see `addressOf()`). A page has one subscription at a time. Whenever the feed
 * starts, its first message is a full snapshot and `reduce` gets no state. Without `reduce`, each message is the state.
 */
export function useFeed<State, Message = State>(
  address: string,
  reduce?: (state: State | undefined, message: Message) => State,
): FeedState<State> {
  const [shown, show] = useState<FeedState<State> & { readonly address?: string }>(NOTHING);
  const reducer = useRef(reduce);
  reducer.current = reduce;
  useLayoutEffect(() => {
    let state: State | undefined;
    return subscribe({
      address,
      onMessage: (message, isSnapshot) => {
        const before = isSnapshot ? undefined : state;
        state = reducer.current ? reducer.current(before, message as Message) : (message as State);
        show({ address, state, problem: undefined });
      },
      onProblem: (problem) => {
        if (problem.code === "denied") state = undefined;
        show({ address, state, problem });
      },
    });
  }, [address]);
  return shown.address === address ? shown : NOTHING;
}

export function useHeader(): Header | undefined {
  return useCell(header);
}

/** Never rejects. A caller that aborts the signal must ignore the result. */
export function act<Output>(name: string, input: unknown, signal?: AbortSignal): Promise<PostResult<Output>> {
  return post(ACTIONS_PATH + name, input, signal);
}

/** An action triggered by the user. On failure, `run` resolves with undefined and `problem` is set. */
export function useAction<Input, Output>(name: string) {
  const [state, setState] = useState<{ isBusy: boolean; problem?: Problem }>({ isBusy: false });
  const run = async (input: Input): Promise<Output | undefined> => {
    setState({ isBusy: true });
    const result = await act<Output>(name, input);
    setState(result.ok ? { isBusy: false } : { isBusy: false, problem: result.problem });
    return result.ok ? result.value : undefined;
  };
  return { run, isBusy: state.isBusy, problem: state.problem };
}

/** The browser's wall clock. Renders the component again every `everyMs`. */
export function useNow(everyMs = 1_000): number {
  const [, tick] = useState(0);
  useEffect(() => {
    const timer = setInterval(() => tick(Date.now()), everyMs);
    return () => clearInterval(timer);
  }, [everyMs]);
  return Date.now();
}
