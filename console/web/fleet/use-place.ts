import { useLayoutEffect, useRef } from "preact/hooks";

interface Place {
  readonly top: number;
  /** Of the row that was opened. */
  readonly key: string | undefined;
}

/**
 * Back returns to where the list was left. The browser cannot do that itself, for the rows come later. The result notes the place in the
 * browser's history.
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
