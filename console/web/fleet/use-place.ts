import { useLayoutEffect, useRef } from "preact/hooks";

interface Place {
  readonly top: number;
  /** The key of the row that was opened. */
  readonly key: string | undefined;
}

/**
 * Restores the scroll position after Back, which the browser can't do because the rows load later. Returns a click
 * handler that saves the position in `history.state`.
 */
export function usePlace(isWhole: boolean, onReturn: (key: Place["key"]) => void): (event: Event) => void {
  const left = useRef<Place | undefined>(history.state?.place);
  useLayoutEffect(() => {
    if (!isWhole || left.current === undefined) return;
    scrollTo(0, left.current.top);
    onReturn(left.current.key);
    left.current = undefined;
  });
  return ({ target }) => {
    const place: Place = { top: scrollY, key: (target as Element).closest("tr")?.dataset.key };
    history.replaceState({ place }, "");
  };
}
