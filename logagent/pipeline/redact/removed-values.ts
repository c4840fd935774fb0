// Keeps a line that fails to parse from exposing the fields that `dropFields` and `keepFields` remove.
import type { Entry } from "../../../conf/collect/entry.ts";
import { type RemovedFields, removedFields } from "../../../conf/collect/field-rules.ts";
import type { Parse } from "../../../conf/collect/parse/parse-field.ts";
import type { PartMark } from "../framing/types.ts";
import type { Span } from "../parse/span.ts";
import { valueAfter } from "./field-names.ts";
import type { Forms } from "./forms.ts";
import { type Mask, PLAIN_MASK } from "./masks.ts";

/** A key of logfmt, up to its value. Each attempt ends where the next can start, so a search takes linear time. */
const BARE_LABEL = /(?<![^\0- "'=,;?&({])([^\0- "'=,;?&({]+)=/g;
/** With those of JSON, of a Python dict and of an object that Node prints. Each gets its own search, because the text between two values can look like a quoted key. */
const LABELS = [
  BARE_LABEL,
  /"([^"\n]*)"\s*[:=]\s*/g,
  /'([^'"\n]*)'\s*:\s*/g,
  /(?<=[{,] |^ {2,16})(\w+): (?=['"`\d{[])/gm,
];
/** After a value that is not torn, and has no unescaped quote. */
const VALUE_END = /^["']?(?:\s*(?:[}\]]|,\s*["']|,?$)|\s+[\w.-]+=|\r?\n)/;
const VALUE_END_BYTES = 256;
/** The frames and headings of stack traces. */
const TRACE_LINE = new RegExp(
  `^(?:${[
    String.raw`\s+(?:at |File "|from \S+:\d|\.\.\. \d+ |/\S+:\d)`,
    String.raw`\s*(?:Caused by: |Suppressed: |Exception in thread |Traceback \()`,
    String.raw`[\w.$]*(?:Error|Exception)(?::|$)`,
    String.raw`panic: |goroutine \d|created by |[\w./*()-]+\((?:[{}, ?.\da-fx]*)\)$`,
    String.raw`#\d+ [/{]|Stack trace:`,
  ].join("|")})`,
);

/** In these formats, a header with a time holds every field except the message. */
const WITH_HEADER = new Set<Parse["preset"]>(["nginx-error", "apache-error", "syslog", "java", "klog"]);
const HEADER = /\d:\d\d:\d\d|^\s*[<[]/;

export type RemovedValues = (
  line: Span,
  part: Omit<PartMark, "record"> | undefined,
  forms: Forms,
) => readonly Mask[];

/** Undefined if the entry removes no parsed field, or says by `omitUnparsed` what to do. */
export function compileRemovedValues(entry: Entry): RemovedValues | undefined {
  const { parse } = entry;
  if (parse === undefined || parse.omitUnparsed !== undefined) return undefined;
  const removed = removedFields(entry, parse);
  if (removed === undefined) return undefined;
  const hasKeys = parse.preset === "json" || parse.preset === "logfmt";
  const isRemoved = keyTest(removed, parse);
  const isHeaderOnly =
    WITH_HEADER.has(parse.preset) &&
    !["message", ...(parse.preset === "java" ? ["stack_trace"] : [])].some((key) => isRemoved(key, true));
  const isPlain = (text: string) => TRACE_LINE.test(text) || (isHeaderOnly && !HEADER.test(text));
  return (line, part, forms) => {
    // A later part may start inside any value.
    if (part?.of === "line" && part.part > 1)
      return line.start < line.end ? [maskAt(line, line.start, line.end)] : [];
    const showsFields = hasKeys && (part === undefined || part.part === 1);
    const values = forms
      .of(line)
      .flatMap((form) => LABELS.flatMap((label) => labelledValues(form, label, isRemoved)));
    return showsFields ? values : [...values, ...allButPlainText(line, isPlain)];
  };
}

/** `isInRecord` is false for a pair in a sentence, such as `listening on port=80`. */
type KeyTest = (key: string, isInRecord: boolean) => boolean;

/** A key's parents are unknown. So dropping `user.email` removes any `email`, and keeping `user.email` keeps no `email`. */
function keyTest({ dropped, kept }: RemovedFields, { preset, target, decode = [] }: Parse): KeyTest {
  const prefix = target === undefined ? "" : `${target}.`;
  const dropsAll = dropped.some((name) => prefix.startsWith(`${name}.`));
  // What a rule decodes from a field may get any name.
  const names = [...dropped, ...decode.filter(({ copy }) => !copy).map(({ field }) => field)];
  // A key that loses a collision gets underscores and a number.
  const partsOf = (name: string) => name.split(".").map((part) => part.replace(/^_+|_\d+$/g, ""));
  const lastParts = new Set(names.map((name) => partsOf(name).at(-1)));
  return (key, isInRecord) => {
    if (partsOf(key).some((part) => lastParts.has(part))) return true;
    const isField = isInRecord || preset === "logfmt";
    return isField && (dropsAll || kept?.includes(prefix + key) === false);
  };
}

function labelledValues(form: Span, pattern: RegExp, isRemoved: KeyTest): Mask[] {
  const text = form.bytes.toString("latin1", form.start, form.end);
  const startsWithPair = /^[\w.-]+=/.test(text);
  const labels = new RegExp(pattern);
  const masks: Mask[] = [];
  for (let label = labels.exec(text); label !== null; label = labels.exec(text)) {
    const key = Buffer.from(label[1]!, "latin1").toString();
    if (!isRemoved(key, pattern !== BARE_LABEL || startsWithPair)) continue;
    const [start, valueEnd] = valueAfter(form, form.start + label.index, form.start + labels.lastIndex);
    let end = valueEnd - form.start;
    if (!VALUE_END.test(text.slice(end, end + VALUE_END_BYTES))) end = text.indexOf("\n", end);
    if (end === -1) end = text.length;
    if (start < form.start + end) masks.push(maskAt(form, start, form.start + end));
    labels.lastIndex = end;
  }
  return masks;
}

function allButPlainText(line: Span, isPlain: (text: string) => boolean): Mask[] {
  const masks: Mask[] = [];
  let previous = "";
  for (const { 0: text, index } of line.bytes.toString("latin1", line.start, line.end).matchAll(/.+/g)) {
    const isPythonSource = previous.startsWith('  File "') && text.startsWith("    ");
    if (!isPythonSource && !isPlain(text))
      masks.push(maskAt(line, line.start + index, line.start + index + text.length));
    previous = text;
  }
  return masks;
}

function maskAt(span: Span, start: number, end: number): Mask {
  return { start: span.offsetAt(start), end: span.offsetAt(end), replacement: PLAIN_MASK };
}
