/** Editing commands for the editor's textarea. */

/** Uses `execCommand()` to keep the browser's undo history, which `setRangeText()` would clear. */
function insertText(area: HTMLTextAreaElement, text: string): void {
  area.focus();
  document.execCommand("insertText", false, text);
}

export function replaceAll(area: HTMLTextAreaElement, text: string): void {
  area.select();
  insertText(area, text);
}

/** Leaves the cursor after `path:`. */
export function addEntry(area: HTMLTextAreaElement): void {
  const kept = area.value.trim() === "[]" ? 0 : area.value.trimEnd().length;
  const [head, tail] = [`${kept === 0 ? "" : "\n"}- path: `, "\n  topic: \n"];
  area.setSelectionRange(kept, area.value.length);
  insertText(area, head + tail);
  area.setSelectionRange(kept + head.length, kept + head.length);
}

/** Adds the field to the entry at the cursor. */
export function addField(area: HTMLTextAreaElement, name: string): void {
  const { value, selectionEnd } = area;
  const lineEnd = `${value}\n`.indexOf("\n", selectionEnd);
  const at = value.slice(0, lineEnd).trimEnd().length;
  area.setSelectionRange(at, at);
  insertText(area, `${at === 0 ? "- " : "\n  "}${name}: `);
}

/** Inserts a newline, indented to the entry's fields. On a blank line it removes the indentation instead. */
export function breakLine(area: HTMLTextAreaElement): void {
  const { value, selectionStart, selectionEnd } = area;
  const line = value.slice(0, selectionStart).split("\n").at(-1) ?? "";
  if (line !== "" && line.trim() === "") {
    area.setSelectionRange(selectionStart - line.length, selectionEnd);
    document.execCommand("delete");
  } else insertText(area, `\n${" ".repeat(/^ *(?:- )?/.exec(line)?.[0].length ?? 0)}`);
}

/** Moves the cursor to the end of the 1-based `line`. */
export function goToLine(area: HTMLTextAreaElement, line: number): void {
  const at = area.value.split("\n", line).join("\n").length;
  area.setSelectionRange(at, at);
  area.focus();
}
