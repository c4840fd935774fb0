/** The `host/sample` action: a few lines from a live tail, to try a draft on. It needs the same permission. */
import { tryParseJson } from "../../../base/text/json.ts";
import { isSection } from "../../../conf/collect/entry.ts";
import type { SampleRequest, SampleResult, TailState } from "../../protocol/host.ts";
import type { RequestContext } from "../http/module.ts";
import type { TailEndpoint } from "./tail-endpoint.ts";
import { tailFeed } from "./tail-feed.ts";

const LINES_MAX = 10;
/** Longer than it takes to find that an agent is silent. */
const WAIT_MS = 10_000;

export async function sampleLines(
  endpoint: TailEndpoint,
  context: RequestContext,
  { id, path }: SampleRequest,
): Promise<SampleResult> {
  const timeout = AbortSignal.timeout(WAIT_MS);
  const limited = { ...context, signal: AbortSignal.any([context.signal, timeout]) };
  const values: string[] = [];
  let last: TailState | undefined;
  try {
    for await (const { state, items } of tailFeed(endpoint, limited, {
      path: [id],
      query: new URLSearchParams({ path }),
    })) {
      last = state;
      values.push(...items.flatMap((item) => ("text" in item && !item.moreBytes ? item.text : [])));
      if (state.kind === "stuck" || values.length >= LINES_MAX) break;
    }
  } catch (error) {
    if (!timeout.aborted) throw error;
  }
  const lines = values.flatMap((value) => lineOf(value) ?? []).slice(0, LINES_MAX);
  if (lines.length > 0) return { lines, problem: null };
  if (last?.kind === "stuck") return { lines, problem: `${last.problem} ${last.next}` };
  const problem =
    values.length > 0
      ? "The running entry ships fields without their line. Paste some lines instead."
      : `The host shipped no line for this entry within ${WAIT_MS / 1000} seconds.`;
  return { lines, problem };
}

/** A live tail has record values, so this unwraps the agent's JSON records. Undefined if a record lacks its line. */
export function lineOf(value: string): string | undefined {
  const record = tryParseJson(Buffer.from(value));
  if (!isSection(record)) return value;
  const textAt = (...path: readonly (string | number)[]) => {
    const found = path.reduce<unknown>(
      (outer, key) => (typeof outer === "object" && outer ? Reflect.get(outer, key) : undefined),
      record,
    );
    return typeof found === "string" ? found : undefined;
  };
  if ("pos" in record && "offset" in record) return textAt("line");
  if ("resourceLogs" in record)
    return textAt("resourceLogs", 0, "scopeLogs", 0, "logRecords", 0, "body", "stringValue");
  if (textAt("agent", "type") === "logagent" || "@metadata" in record || "source_type" in record)
    return textAt("message");
  if (typeof record["@timestamp"] === "number")
    return textAt("log") ?? textAt("MESSAGE") ?? textAt("message");
  return value;
}
