import { useState } from "preact/hooks";
import type { StoredValue, Target } from "../../protocol/change.ts";

export interface SavedDraft {
  readonly text: string;
  /** The digest of the stored value that the draft is based on. */
  readonly seen: StoredValue["digest"];
  readonly reason: string;
}

/**
 * The user's unapplied text. It is saved in localStorage, so it survives a reload, a login or a crash. Without a draft,
 * the editor shows the stored value.
 */
export function useDraft({
  user,
  target,
  stored,
}: {
  readonly user: string;
  readonly target: Target;
  readonly stored: StoredValue;
}) {
  // The key includes the path, because a proxy may serve several fleets' consoles from one origin.
  const key = `logagent-draft ${JSON.stringify([location.pathname, user, target.kind, target.name])}`;
  const [kept, setKept] = useState(() => load(key));
  const [isSaved, setSaved] = useState(true);
  const keep = (next: SavedDraft | undefined) => {
    setKept(next);
    setSaved(save(key, next));
  };
  const draft = kept ?? { text: stored.text, seen: stored.digest, reason: "" };
  const change = (part: Partial<SavedDraft>) => {
    const next = { ...draft, ...part };
    keep(next.text === stored.text && next.reason === "" ? undefined : next);
  };
  return { draft, isKept: kept !== undefined, isSaved, change, discard: () => keep(undefined) };
}

function load(key: string): SavedDraft | undefined {
  try {
    const { text, seen, reason } = JSON.parse(localStorage.getItem(key) ?? "{}");
    return typeof text === "string" ? { text, seen: seen ?? null, reason: String(reason ?? "") } : undefined;
  } catch {
    return undefined;
  }
}

/** Returns false if localStorage is full or blocked. */
function save(key: string, draft: SavedDraft | undefined): boolean {
  try {
    if (draft === undefined) localStorage.removeItem(key);
    else localStorage.setItem(key, JSON.stringify(draft));
    return true;
  } catch {
    return false;
  }
}
