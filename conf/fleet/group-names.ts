import { z } from "zod";
import { CodedError } from "../../base/errors.ts";
import { decodeText } from "../schema/decode-text.ts";
import { shownValue } from "../schema/field-issues.ts";
import { findJsonError } from "../schema/json-syntax.ts";

/** The limit for an agent's config file, and again for the store. All groups must fit into one 128-operation txn. */
export const GROUPS_MAX = 32;

const EXPECTED_NAME =
  "a name of up to 63 characters (a-z A-Z 0-9 . _ -) that starts with a letter or a digit";

const GROUP_NAME = /^[A-Za-z0-9][A-Za-z0-9._-]{0,62}$/;

export const groupNameField = z.string().regex(GROUP_NAME, EXPECTED_NAME);

export function isGroupName(name: string): boolean {
  return GROUP_NAME.test(name);
}

/** Parses an agent's `groups` key: a JSON list, or names separated by commas or spaces. Throws CodedError "EBADCONFIG". */
export function parseGroupNames(value: Uint8Array): readonly string[] {
  const names = writtenNames(value);
  if (names.length > GROUPS_MAX)
    throw badGroups(`there are ${names.length} groups, expected at most ${GROUPS_MAX}`);
  return names.map((name) => {
    const parsed = groupNameField.safeParse(name);
    if (!parsed.success) throw badGroups(`${shownValue(name)} is invalid, expected ${EXPECTED_NAME}`);
    return parsed.data;
  });
}

function writtenNames(value: Uint8Array): readonly unknown[] {
  const decoded = decodeText(value);
  if ("problem" in decoded) throw badGroups(decoded.problem);
  const text = decoded.text.trim();
  if (!text.startsWith("[")) return text.split(/[\s,;]+/).filter((name) => name !== "");
  const error = findJsonError(text);
  if (error === undefined) return JSON.parse(text);
  throw badGroups(`invalid JSON at line ${error.line}, column ${error.column}: ${error.reason}`);
}

function badGroups(problem: string): CodedError<"EBADCONFIG"> {
  return new CodedError("EBADCONFIG", `Cannot use the group names: ${problem}`);
}
