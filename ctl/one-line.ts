/** Text of agents and users in a cell or a line: without line ends, and without what moves a terminal's cursor. */
export function oneLine(text: string): string {
  return text.replace(/[\s\p{Cc}]+/gu, " ").trim();
}
