/** Detects `type:file`, `type = file` and `-item`, which YAML parses as scalars. Never echoes base64 (`aHVudGVyMg==`). */
export function missingSpaceHint(line: string): string | undefined {
  const [, name, sign] = /^\s*(?:-\s+)*([A-Za-z][\w-]*)(:(?![\s:]|\/\/|$)|\s*=(?!=*$))/.exec(line) ?? [];
  if (name !== undefined) {
    return sign === ":"
      ? `missing space after "${name}:": write "${name}: <value>"`
      : `"${name}" is followed by = instead of a colon: write "${name}: <value>"`;
  }
  return /^\s*-[^\s-]/.test(line) ? 'missing space after the "-" of a list item' : undefined;
}

/** Names an invisible character: `U+200B`. */
export function codePointName(char: string): string {
  return `U+${(char.codePointAt(0) ?? 0).toString(16).toUpperCase().padStart(4, "0")}`;
}
