import { useState } from "preact/hooks";
import type { Target, Version } from "../../protocol/change.ts";

export interface KeptDraft {
  readonly text: string;
  /** The digest of the value from which it was made. */
  readonly seen: Version["digest"];
  readonly reason: string;
}

/**
 * What a person has typed and not applied. The browser keeps it, so it outlives a reload, a login and a crash. Without a draft the
 * editor follows the store.
 */
export function useDraft({
  user,
  target,
  stored,
}: {
  readonly user: string;
  readonly target: Target;
  readonly stored: Version;
}) {
  // A proxy may serve the consoles of several fleets below one origin.
  const key = `logagent-draft ${JSON.stringify([location.pathname, user, target.kind, target.name])}`;
  const [kept, setKept] = useState(() => load(key));
  const [isSaved, setSaved] = useState(true);
  const keep = (next: KeptDraft | undefined) => {
    setKept(next);
    setSaved(save(key, next));
  };
  const draft = kept ?? { text: stored.text, seen: stored.digest, reason: "" };
  const change = (part: Partial<KeptDraft>) => {
    const next = { ...draft, ...part };
    keep(next.text === stored.text && next.reason === "" ? undefined : next);
  };
  return { draft, isKept: kept !== undefined, isSaved, change, discard: () => keep(undefined) };
}

function load(key: string): KeptDraft | undefined {
  try {
    const { text, seen, reason } = JSON.parse(localStorage.getItem(key) ?? "{}");
    return typeof text === "string" ? { text, seen: seen ?? null, reason: String(reason ?? "") } : undefined;
  } catch {
    return undefined;
  }
}

/** False: the browser's storage is full or blocked. */
function save(key: string, draft: KeptDraft | undefined): boolean {
  try {
    if (draft === undefined) localStorage.removeItem(key);
    else localStorage.setItem(key, JSON.stringify(draft));
    return true;
  } catch {
    return false;
  }
}
