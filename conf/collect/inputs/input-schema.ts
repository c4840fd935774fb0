// What the config layer knows about an input kind. kinds.ts lists the implementations.
import type { z } from "zod";
import type { Allowed } from "../allow.ts";
import type { Variables } from "../variables.ts";

/** `Source` is the part of an entry that says what to read, such as `{ journal: Journal }`. */
export interface InputSchema<Source> {
  readonly entry: z.ZodObject;
  /** The kind's name in a sentence: "files", "the journal". */
  readonly noun: string;
  /** Settings that are valid, but probably unintended. */
  warnings?(source: Source): readonly string[];
  /** Rejects an interpolated entry that would read files outside the agent's `allow`. */
  checkAllow?(source: Source, allow: Allowed): EntryFinding;
  /** For entries that need an exclusive resource. Called once per list. */
  conflicts?(): ConflictCheck<Source>;
}

/** A kind that ships messages. Its entries have a field named after the kind in place of `path`. */
export interface MessageSchema<Source> extends InputSchema<Source> {
  /** Parses that field, and strips the others. */
  readonly source: z.ZodType<Source>;
  /** The derived path, which identifies the entry. It begins with the kind's name and a colon. */
  path(source: Source): string;
  /** Replaces the default, which interpolates every string in the field. The result is validated again. */
  interpolate?(source: Source, variables: Variables): Source | { readonly refusal: string };
  readonly hints: Hints;
}

/** Suggestions that are added to error messages. */
interface Hints {
  /** A valid field, as JSON. */
  readonly example: string;
  /** The setting that people write in place of the whole field, and its value given what they wrote. */
  readonly shorthand?: { readonly name: string; valueFor(written: unknown): unknown };
  /** URL schemes that imply this kind, in lower case. */
  readonly schemes?: readonly string[];
  /** For an entry that also has `path`. */
  readonly besidePath?: string;
  /** For two entries with the same derived path. */
  readonly duplicate?: string;
  /** For an unknown setting inside the field. */
  unknownSetting?(name: string): string | undefined;
  /** The value that was probably intended for an invalid setting, as JSON. */
  meantValue?(name: string, written: unknown): string | undefined;
}

/** Claims an entry's resource under `name`, or returns an error message if an earlier entry has it. */
export interface ConflictCheck<Source> {
  claim(source: Source, name: string): string | undefined;
}

/** The result of an additional check on one entry. */
export interface EntryFinding {
  /** Why the entry is invalid. */
  readonly refusal?: string | undefined;
  /** The refusal is due to the agent's `allow`. */
  readonly isOutsideAllow?: boolean | undefined;
  /** Things that are valid, but probably unintended. */
  readonly warnings?: readonly string[];
}
