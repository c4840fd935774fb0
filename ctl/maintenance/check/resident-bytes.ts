import { errorMessage } from "../../../base/errors.ts";
import type { StoreClientOptions } from "../../../store/client/client.ts";
import { parseEndpoint } from "../../../store/client/endpoint.ts";
import { dialEndpoint, httpGet } from "../../../store/client/http-get.ts";

export const RESIDENT_METRIC = "process_resident_memory_bytes";
const PAGE_BYTES_MAX = 16 * 2 ** 20;
const FETCH_MS_MAX = 30_000;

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
    if (bytes > PAGE_BYTES_MAX) throw new Error(`the page has more than ${PAGE_BYTES_MAX} bytes`);
    chunks.push(chunk);
  }
  if (response.statusCode !== 200) throw new Error(`status ${response.statusCode}, expected 200`);
  return Buffer.concat(chunks).toString();
}
