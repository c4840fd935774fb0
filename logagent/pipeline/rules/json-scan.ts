const QUOTE = 0x22;
const BACKSLASH = 0x5c;
const COLON = 0x3a;
const MINUS = 0x2d;
const DIGIT_0 = 0x30;
const DIGIT_9 = 0x39;
const NUMBER = /[-+.\deE]+/y;

/**
 * Quotes each number in valid JSON, so that `JSON.parse` keeps its digits: `[1.50]` becomes `["1.50"]`. A reviver could
 * see the digits too, but it is slower and overflows the stack on deeply nested input.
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

/** Counts the members of all objects in valid JSON, including duplicate keys. */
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
