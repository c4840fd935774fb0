/** `type:file`, `type = file` and `-item`, which are each one word in YAML. `aHVudGVyMg==` is base64, and must not be echoed. */
export function missingBlank(line: string): string | undefined {
  const [, name, sign] = /^\s*(?:-\s+)*([A-Za-z][\w-]*)(:(?![\s:]|\/\/|$)|\s*=(?!=*$))/.exec(line) ?? [];
  if (name !== undefined) {
    return sign === ":"
      ? `"${name}:" has no blank behind it: write "${name}: " and the value`
      : `"${name}" has = behind it: write "${name}: " and the value`;
  }
  return /^\s*-[^\s-]/.test(line) ? 'the "-" of a list needs a blank behind it' : undefined;
}

/** `U+200B`: the name of a character that a person would not see. */
export function codePointName(char: string): string {
  return `U+${(char.codePointAt(0) ?? 0).toString(16).toUpperCase().padStart(4, "0")}`;
}
