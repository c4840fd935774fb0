const QUOTE = 0x22;
const BACKSLASH = 0x5c;
const COLON = 0x3a;
const MINUS = 0x2d;
const DIGIT_0 = 0x30;
const DIGIT_9 = 0x39;
const NUMBER = /[-+.\deE]+/y;

/**
 * Turns each number of a valid JSON text into a string, so that `JSON.parse` keeps its digits: `[1.50]` becomes `["1.50"]`.
 * A reviver sees the digits too. But it is slower, and a deeply nested line overflows its stack.
 */
export function quoteNumbers(json: string): string {
  let quoted = "";
  let copiedTo = 0;
  for (let at = 0; at < json.length; ) {
    const code = json.charCodeAt(at);
    if (code === MINUS || (code >= DIGIT_0 && code <= DIGIT_9)) {
      const end = numberEnd(json, at);
      quoted += `${json.slice(copiedTo, at)}"${json.slice(at, end)}"`;
      copiedTo = end;
      at = end;
    } else {
      at = code === QUOTE ? stringEnd(json, at) : at + 1;
    }
  }
  return quoted + json.slice(copiedTo);
}

/** Counts the members of all objects in a valid JSON text. A name that stands twice counts twice. */
export function countMembers(json: string): number {
  let count = 0;
  for (let at = 0; at < json.length; at = json.charCodeAt(at) === QUOTE ? stringEnd(json, at) : at + 1)
    if (json.charCodeAt(at) === COLON) count += 1;
  return count;
}

function numberEnd(json: string, start: number): number {
  NUMBER.lastIndex = start;
  NUMBER.test(json);
  return NUMBER.lastIndex;
}

function stringEnd(json: string, start: number): number {
  let at = start + 1;
  while (at < json.length && json.charCodeAt(at) !== QUOTE) at += json.charCodeAt(at) === BACKSLASH ? 2 : 1;
  return at + 1;
}
