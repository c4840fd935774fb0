import http, { type IncomingMessage } from "node:http";
import https from "node:https";
import { isIP } from "node:net";
import { errorMessage } from "../../base/errors.ts";
import { splitHostPort } from "../../base/host-port.ts";
import type { StoreClientOptions } from "../../store/client/client.ts";
import { parseEndpoint } from "../../store/client/endpoint.ts";

export const RESIDENT_METRIC = "process_resident_memory_bytes";
const PAGE_BYTES_MAX = 16 * 2 ** 20;
const FETCH_MS_MAX = 30_000;

/** The memory that the first endpoint's process holds, from its `/metrics`. It connects as the store's client does. */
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
  const response = await request(options, signal);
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

async function request(options: StoreClientOptions, signal: AbortSignal): Promise<IncomingMessage> {
  const { address, socket, tls, text } = parseEndpoint(options.endpoints[0] ?? "", options);
  const place =
    socket === undefined ? splitHostPort(address) : { socketPath: socket.path, host: socket.serverName };
  const plain = { ...place, path: "/metrics", agent: false, signal };
  if (!tls) return new Promise((resolve, reject) => http.get(plain, resolve).on("error", reject));
  const { skipVerify, ...files } =
    (typeof options.tls === "function" ? await options.tls({ text }) : options.tls) ?? {};
  // TLS has no place for an address where it names the server.
  const servername = isIP(place.host) === 0 ? place.host : "";
  const secure = { ...plain, ...files, servername, rejectUnauthorized: skipVerify !== true };
  return new Promise((resolve, reject) => https.get(secure, resolve).on("error", reject));
}
