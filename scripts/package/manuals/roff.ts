import type { Term } from "../../generate/commands.ts";

/** Escapes text for man(7). Text in backticks becomes bold. */
export function text(plain: string): string {
  return plain
    .replaceAll("\\", "\\e")
    .replace(/[-'^~"]/g, (char) => ESCAPES[char] ?? char)
    .replace(
      /[^\n -~]/gu,
      (char) => `\\[u${char.codePointAt(0)?.toString(16).toUpperCase().padStart(4, "0")}]`,
    )
    .replace(/`([^`]+)`/g, "\\fB$1\\fR")
    .replace(/^\./gm, "\\&.");
}

/** roff would render these as a hyphen, curly quotes and accents, which break when pasted into a shell. */
const ESCAPES: Readonly<Record<string, string>> = {
  "-": "\\-",
  "'": "\\(aq",
  '"': "\\(dq",
  "^": "\\(ha",
  "~": "\\(ti",
};

/** An empty section is omitted. */
export function section(title: string, body: readonly string[]): string[] {
  return body.length === 0 ? [] : [`.SH ${title}`, ...body];
}

export function paragraphs(...texts: readonly string[]): string[] {
  return texts.flatMap((one, index) => [...(index === 0 ? [] : [".PP"]), text(one)]);
}

/** Terms are bold, except for their `<placeholders>`. */
export function terms(list: readonly Term[]): string[] {
  return list.flatMap(({ term, description }) => [
    ".TP",
    `\\fB${text(term).replace(/<([^>]+)>/g, "\\fI$1\\fB")}\\fR`,
    text(description),
  ]);
}

/** Lines that are shown verbatim. */
export function example(lines: readonly string[]): string[] {
  return [".EX", ...lines.map(text), ".EE"];
}
