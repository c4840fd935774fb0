import { FINAL_FLUSH } from "../../../../../logagent/pipeline/framing/types.ts";
import { entryOf, ship, values } from "../rules/pipeline-fixture.ts";

const ENVELOPE = ["time", "ip", "path", "offset", "pos", "host", "lineTime"];

/** The values of the records that an entry ships for these lines. */
export function shippedTexts(entry: Record<string, unknown>, ...lines: (string | Buffer)[]): string[] {
  const file = Buffer.concat(lines.flatMap((line) => [Buffer.from(line), Buffer.from("\n")]));
  return values(ship(entryOf(entry), file, { flush: FINAL_FLUSH }));
}

/** The JSON text of a line's record, without the envelope. */
export function parsedText(parse: object, line: string | Buffer, more: object = {}): string {
  return shippedTexts({ parse, dropFields: ENVELOPE, ...more }, line).join("\n");
}

export function parsed(...given: Parameters<typeof parsedText>): Record<string, unknown> {
  return JSON.parse(parsedText(...given));
}
