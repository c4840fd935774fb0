import type { Checkpoint, LossReason } from "./record.ts";

/** An event in the life of a file's content. Times are milliseconds since the Unix epoch. */
export type LifeEvent =
  /** No more bytes are expected: the file is drained or reported lost, a copy was found, or its writer moved on. */
  | { readonly kind: "ended" }
  /** Like "ended", but the writer cycles through a fixed set of names and will reuse this one. */
  | { readonly kind: "ended in a ring" }
  /** It has grown, or may grow again. */
  | { readonly kind: "in use" }
  /** The file is deleted and fully settled. */
  | { readonly kind: "deleted" }
  /** No search found the file, and its remaining bytes are reported lost. */
  | { readonly kind: "missing" }
  /** The file was truncated or rewritten. The old content may survive in a copy. */
  | { readonly kind: "cut"; readonly reason: LossReason }
  /** The content was found uncompressed, in the original file or in a copy. */
  | { readonly kind: "found" }
  /** The content was compressed into another file. */
  | { readonly kind: "compressed"; readonly into: string }
  /** Other files may have been at its path since `sinceMs`, which defaults to when it was last seen there. */
  | { readonly kind: "gap opened"; readonly sinceMs?: number }
  /** It is at its path, and a search has found all files that were there before it. */
  | { readonly kind: "gap closed" }
  | { readonly kind: "seen"; readonly atMs: number }
  | { readonly kind: "written"; readonly mtimeMs: number };

/** The fields that only {@link applyEvent} changes. */
type Life = {
  -readonly [Field in keyof Pick<
    Checkpoint,
    | "isResting"
    | "mayComeRound"
    | "isGone"
    | "isMissing"
    | "cutBy"
    | "packedAs"
    | "leftAtMs"
    | "seenAtMs"
    | "writtenAtMs"
  >]: Checkpoint[Field];
};

/** Returns true if the change needs a write. A new timestamp alone does not, or an idle agent would keep writing. */
export function applyEvent(life: Life, event: LifeEvent): boolean {
  switch (event.kind) {
    case "ended":
      return set(life, "isResting", true);
    case "ended in a ring":
      return [set(life, "isResting", true), set(life, "mayComeRound", true)].includes(true);
    case "in use":
      return [set(life, "isResting", undefined), set(life, "mayComeRound", undefined)].includes(true);
    case "deleted":
      return [set(life, "isResting", true), set(life, "isGone", true)].includes(true);
    case "missing":
      return [applyEvent(life, { kind: "deleted" }), set(life, "isMissing", true)].includes(true);
    case "cut":
      return set(life, "cutBy", event.reason);
    case "found":
      return [
        set(life, "cutBy", undefined),
        set(life, "isGone", undefined),
        set(life, "isMissing", undefined),
      ].includes(true);
    case "compressed":
      return set(life, "packedAs", event.into);
    case "gap opened":
      return set(life, "leftAtMs", event.sinceMs ?? life.leftAtMs ?? life.seenAtMs);
    case "gap closed":
      return set(life, "leftAtMs", undefined);
    case "seen":
      life.seenAtMs = event.atMs;
      return false;
    case "written":
      life.writtenAtMs = Math.ceil(event.mtimeMs);
      return false;
    default:
      return event satisfies never;
  }
}

function set<Field extends keyof Life>(life: Life, field: Field, value: Life[Field]): boolean {
  if (life[field] === value) return false;
  if (value === undefined) delete life[field];
  else life[field] = value;
  return true;
}
