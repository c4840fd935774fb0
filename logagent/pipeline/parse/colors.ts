import { Text } from "../encode/byte-writer.ts";
import { ESC, uncolored } from "../framing/color-codes.ts";
import type { Fields, Parser } from "./fields.ts";

const SPACE = 0x20;
const MESSAGE_NAMES = new Set(["message", "msg", "stack_trace"]);
/** logfmt takes ESC for a blank, so the rest of a code starts a key. */
const CODE_WITHOUT_ESC = /^(?:\[[0-?]*[@-~]|\(B)/;

/** The line as written comes first, because a pattern may match the codes on purpose. The line itself never changes. */
export function seeingThroughColors(parse: Parser): Parser {
  return (line, fields, meter) => {
    const error = parse(line, fields, meter);
    const plain = line.mayHaveColors ? uncolored(line) : undefined;
    if (plain === undefined) return error;
    if (error === undefined && !fields.isPartial && !hasColoredToken(fields)) return undefined;
    const text = new Text();
    text.moveTo(plain.bytes, 0, plain.end);
    if (parse(text, fields, meter) !== undefined) return error ?? parse(line, fields, meter);
    fields.isUncolored = true;
    return undefined;
  };
}

/** Whether a code is in a key, or in a value such as a level or a number. Codes in free text do no harm. */
function hasColoredToken(fields: Fields): boolean {
  return fields.shape.fields.some(({ index, key, name }) => {
    if (key.includes(ESC) || CODE_WITHOUT_ESC.test(name)) return true;
    const value = fields.sourceOf(index).bytes.subarray(fields.starts[index], fields.ends[index]);
    return value.includes(ESC) && !MESSAGE_NAMES.has(name) && !value.includes(SPACE);
  });
}
