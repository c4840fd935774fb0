/** The `host/sample` action: a few lines from a live tail, to try a draft on. It needs the same permission. */
import { tryParseJson } from "../../../base/text/json.ts";
import { isJson } from "../../../conf/collect/common-fields.ts";
import type { Entry } from "../../../conf/collect/entry.ts";
import { parseEntry } from "../../../conf/collect/parse-entry.ts";
import { readIdentity } from "../../../ctl/fleet/agents/read-fleet.ts";
import { mergedFor, readRunningLists } from "../../../ctl/fleet/running-lists.ts";
import { scalarAt, valueAt } from "../../../logagent/pipeline/rules/dotted-name.ts";
import type { SampleRequest, SampleResult, TailState } from "../../protocol/host.ts";
import type { RequestContext } from "../http/module.ts";
import type { TailEndpoint } from "./tail-endpoint.ts";
import { tailFeed } from "./tail-feed.ts";

const LINES_MAX = 10;
/** Longer than it takes to find that an agent is silent. */
const WAIT_MS = 10_000;

const OTEL_RECORD = "resourceLogs.0.scopeLogs.0.logRecords.0";
/** Where a record has its line. */
const LINE_FIELDS: Readonly<Record<NonNullable<Entry["schema"]>, readonly string[]>> = {
  logagent: ["line"],
  ecs: ["message"],
  otel: [`${OTEL_RECORD}.body.stringValue`],
  filebeat: ["message"],
  "fluent-bit": ["log", "MESSAGE", "message"],
  vector: ["message"],
};
const PARSE_ERROR_FIELDS = ["parseError", "parse_error", "logagent.parse_error"];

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
  if (values.length === 0) {
    const silence = `The host shipped no line for this entry within ${WAIT_MS / 1000} seconds.`;
    return { lines: [], problem: last?.kind === "stuck" ? `${last.problem} ${last.next}` : silence };
  }
  const entry = await runningEntry(context, { id, path });
  if (entry === undefined)
    return { lines: [], problem: "Cannot read the entry that the host runs. Paste some lines instead." };
  const lines = values.flatMap((value) => lineOf(value, entry) ?? []).slice(0, LINES_MAX);
  const problem = "The running entry ships fields without their line. Paste some lines instead.";
  return { lines, problem: lines.length > 0 ? null : problem };
}

/** A live tail has record values, so this unwraps the entry's JSON records. Undefined if a record lacks its line. */
export function lineOf(value: string, entry: Entry): string | undefined {
  if (!isJson(entry)) return value;
  const { schema = "logagent", jsonField, parse } = entry;
  const record = tryParseJson(Buffer.from(value));
  const embedded = jsonField === undefined ? undefined : valueAt(record, jsonField);
  if (embedded !== undefined) return JSON.stringify(embedded);
  const original =
    schema === "otel" ? otelAttribute(record, "log.record.original") : scalarAt(record, "event.original");
  if (entry.normalize && original !== undefined) return original;
  // Otherwise a parsed field can have the line's name.
  const hasLine =
    parse === undefined ||
    parse.keepLine ||
    (schema === "otel" && !entry.normalize) ||
    PARSE_ERROR_FIELDS.some((name) => (valueAt(record, name) ?? otelAttribute(record, name)) !== undefined);
  return hasLine ? LINE_FIELDS[schema].flatMap((name) => scalarAt(record, name) ?? [])[0] : undefined;
}

function otelAttribute(record: unknown, key: string): string | undefined {
  const attributes = [valueAt(record, `${OTEL_RECORD}.attributes`)].flat();
  return scalarAt(
    attributes.find((one) => valueAt(one, "key") === key),
    "value.stringValue",
  );
}

async function runningEntry(
  context: RequestContext,
  { id, path }: SampleRequest,
): Promise<Entry | undefined> {
  const { fleet, reports } = await readIdentity({ ...context, nowMs: context.clock.wallMs() }, id);
  const status = reports[0]?.status;
  const running = status && (await readRunningLists(context, { host: { ip: id, status }, fleet }));
  if (running?.kind !== "known") return undefined;
  const parsed = parseEntry(
    mergedFor(status, running.lists).entries.find((one) => one.path === path)?.written,
  );
  return parsed.kind === "invalid" ? undefined : parsed.value;
}
