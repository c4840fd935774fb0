import { errorMessage } from "../../../base/errors.ts";
import type { StoreClientOptions } from "../../../store/client/client.ts";
import { parseEndpoint } from "../../../store/client/endpoint.ts";
import { dialEndpoint, httpGet } from "../../../store/client/http-get.ts";
import type { Session } from "../../cli/session.ts";
import { type CheckFlags, CheckRun, showProgress } from "./check-run.ts";
import type { Load } from "./loads.ts";
import { datascaleVerdict, type PutStats } from "./results.ts";

const RESIDENT_METRIC = "process_resident_memory_bytes";
const PAGE_BYTES_MAX = 16 * 2 ** 20;
const FETCH_MS_MAX = 30_000;

const SIZES = { keyBytes: 512, valueBytes: 512 };

/** `check datascale`. Deletes its keys even after a failure or a signal. */
export async function checkDatascale(session: Session, load: Load, flags: CheckFlags): Promise<void> {
  const run = await CheckRun.open(session, flags, { clients: load.clients, quote: "" });
  const before = await measure(session, run, "before");
  if (before === undefined) return;
  const pairs = `${load.keys} key-value pairs, ${SIZES.keyBytes + SIZES.valueBytes} bytes per key-value`;
  session.io.out(`Start data scale check for work load [${pairs}, ${load.clients} concurrent clients].\n`);
  const stats = await putAll(session, run, load);
  const after = await measure(session, run, "after");
  const revision = await run.deleteKeys();
  session.signal.throwIfAborted();
  if (after === undefined) return;
  await run.reclaimSpace(revision);
  run.report(datascaleVerdict(stats, after - before));
}

async function putAll({ io }: Session, run: CheckRun, { keys }: Load): Promise<PutStats> {
  let begun = 0;
  using _progress = showProgress(io, keys, () => begun);
  return await run.put({ ...SIZES, next: () => begun++ < keys });
}

/** Returns undefined after reporting a failure, or if interrupted. */
async function measure(
  session: Session,
  run: CheckRun,
  when: "before" | "after",
): Promise<number | undefined> {
  try {
    return await residentBytes(await session.clientOptions(), session);
  } catch (error) {
    if (session.signal.aborted && when === "before") throw error;
    if (session.signal.aborted) return undefined;
    const lines = [
      errorMessage(error),
      `FAIL: Could not read ${RESIDENT_METRIC} ${when} the put operations.`,
    ];
    run.report({ passes: false, lines });
    return undefined;
  }
}

/** Scrapes the first endpoint's resident memory from `/metrics`, with the client's connection options. */
export async function residentBytes(
  options: StoreClientOptions,
  { signal }: { readonly signal: AbortSignal },
): Promise<number> {
  const ending = AbortSignal.any([signal, AbortSignal.timeout(FETCH_MS_MAX)]);
  const page = await fetchMetrics(options, ending).catch((error: unknown) => {
    throw new Error(`fetch error: /metrics of ${options.endpoints[0]}: ${errorMessage(error)}`);
  });
  const bytes = Number(new RegExp(`^${RESIDENT_METRIC} (\\S+)`, "m").exec(page)?.[1]);
  if (!(bytes > 0)) throw new Error(`could not find: ${RESIDENT_METRIC}`);
  return bytes;
}

async function fetchMetrics(options: StoreClientOptions, signal: AbortSignal): Promise<string> {
  const endpoint = parseEndpoint(options.endpoints[0] ?? "", options);
  const socket = await dialEndpoint(endpoint, { tls: options.tls, signal });
  const response = await httpGet(socket, endpoint, { path: "/metrics", signal });
  const chunks: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of response) {
    bytes += chunk.length;
    if (bytes > PAGE_BYTES_MAX) throw new Error(`the response is larger than ${PAGE_BYTES_MAX} bytes`);
    chunks.push(chunk);
  }
  if (response.statusCode !== 200) throw new Error(`status ${response.statusCode}, expected 200`);
  return Buffer.concat(chunks).toString();
}
