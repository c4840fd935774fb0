import type { CheckpointRecord, LossReason } from "./record.ts";

/** An event in the life of a record's content. Times are milliseconds since the Unix epoch. */
export type LifeEvent =
  /** No more bytes are expected: the file is drained or written off, its copy is found, or its writer has gone on to the next name. */
  | { readonly kind: "ended" }
  /** It has ended, and its writer uses the same names again and again. */
  | { readonly kind: "ended in a ring" }
  /** It has grown, or may grow again. */
  | { readonly kind: "in use" }
  /** Its file is deleted, and nothing is left to ship. */
  | { readonly kind: "deleted" }
  /** No search finds its file, and its rest is written off. */
  | { readonly kind: "missing" }
  /** Its file has another content. This one may live on in a copy. */
  | { readonly kind: "cut"; readonly reason: LossReason }
  /** A plain file has it: the old one, or a copy. */
  | { readonly kind: "found" }
  /** A compressed file was made of it. */
  | { readonly kind: "compressed"; readonly into: string }
  /** Other files or contents may have been at its path since `sinceMs`. By default that is since it was last seen there. */
  | { readonly kind: "gap opened"; readonly sinceMs?: number }
  /** It is at its path, and a search has found all that was there before. */
  | { readonly kind: "gap closed" }
  | { readonly kind: "seen"; readonly atMs: number }
  | { readonly kind: "written"; readonly mtimeMs: number };

/** The fields that only {@link applyEvent} changes. */
type Life = {
  -readonly [Field in keyof Pick<
    CheckpointRecord,
    | "isResting"
    | "mayComeRound"
    | "isGone"
    | "isMissing"
    | "cutBy"
    | "packedAs"
    | "leftAtMs"
    | "seenAtMs"
    | "writtenAtMs"
  >]: CheckpointRecord[Field];
};

/** Returns true if the change needs a write. A new time alone does not, or an idle agent would write all the time. */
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
