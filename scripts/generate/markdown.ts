/** A generated page. `source` names the files to edit instead. Empty blocks are omitted. */
export function page(source: string, blocks: readonly string[]): string {
  const notice = `<!-- Generated from ${source} by \`npm run generate:docs\`. Do not edit. -->`;
  return `${[notice, ...blocks].filter((block) => block !== "").join("\n\n")}\n`;
}

/** Cells are Markdown. Omits the columns in which every cell is empty, and a table without rows. */
export function table(header: readonly string[], rows: readonly (readonly string[])[]): string {
  if (rows.length === 0) return "";
  const line = (cells: readonly string[]) => {
    const shown = cells.filter((_, column) => rows.some((row) => row[column] !== ""));
    // A pipe ends the cell even inside a code span.
    return `| ${shown.map((cell) => cell.replaceAll("|", "\\|").replace(/\s*\n\s*/g, " ")).join(" | ")} |`;
  };
  return [line(header), line(header.map(() => "---")).replaceAll(" ", ""), ...rows.map(line)].join("\n");
}

export function code(text: string): string {
  return `\`${text}\``;
}

export function codeBlock(language: string, lines: readonly string[]): string {
  return [`\`\`\`${language}`, ...lines, "```"].join("\n");
}

/** Escapes what Markdown would hide in text for a terminal, such as `<file>` and `*`. Code spans are kept. */
export function prose(text: string): string {
  return text.replace(/`[^`]*`|[\\<*]/g, (found) => (found.length === 1 ? `\\${found}` : found));
}
