// HTTP/1.1 requests over connections from `dial`. Node's agents and `fetch` would open their own.

import { once } from "node:events";
import { type ClientRequest, type IncomingMessage, type OutgoingHttpHeaders, request } from "node:http";
import type { Socket } from "node:net";
import { urlToHttpOptions } from "node:url";
import type { Abortable } from "../async/abort.ts";
import { tryParseJson } from "../text/json.ts";
import { type HostPort, hostPortText, withoutBrackets } from "./address.ts";

export interface HttpRequestOptions {
  readonly method?: string;
  /** Replaces the URL's path, for a request to a proxy. */
  readonly path?: string;
  readonly headers?: OutgoingHttpHeaders;
  /** `user:password`, for basic authentication. Defaults to the URL's credentials. */
  readonly auth?: string;
  readonly signal?: AbortSignal;
}

/** The server of an `http:` or `https:` URL. */
export function serverOf({ protocol, hostname, port }: URL): HostPort {
  return { host: withoutBrackets(hostname), port: Number(port || (protocol === "https:" ? 443 : 80)) };
}

/** Starts the only request on a socket, which is closed with the request. The caller ends it, and listens for "response" and "error". */
export function httpRequest(socket: Socket, url: URL, options: HttpRequestOptions): ClientRequest {
  try {
    const { path, auth } = urlToHttpOptions(url);
    const headers = { host: url.host, ...options.headers };
    return request({ path, auth, ...options, headers, createConnection: () => socket });
  } catch (error) {
    socket.destroy();
    throw error;
  }
}

/** Opens a CONNECT tunnel through the proxy to the URL's server (RFC 9110 §9.3.6). */
export async function openTunnel(
  socket: Socket,
  { proxy, url, signal }: Abortable & { readonly proxy: URL; readonly url: URL },
): Promise<void> {
  const path = hostPortText(serverOf(url));
  const headers = { host: path, connection: "keep-alive", ...proxyHeaders(proxy) };
  const request = httpRequest(socket, new URL(url.origin), { method: "CONNECT", path, headers, signal });
  request.on("error", () => request.destroy()).end();
  const [{ statusCode }] = (await once(request, "connect", { signal })) as [IncomingMessage];
  if (statusCode !== 200) throw new Error(`the proxy responded to CONNECT with status ${statusCode}`);
}

export function proxyHeaders({ username, password }: URL): Readonly<Record<string, string>> {
  if (username === "" && password === "") return {};
  const login = Buffer.from(`${decodeURIComponent(username)}:${decodeURIComponent(password)}`);
  return { "proxy-authorization": `Basic ${login.toString("base64")}` };
}

/** Undefined if the body is not JSON, or is longer than `bytesMax`. A longer body also closes the connection. */
export async function readBoundedJson(message: IncomingMessage, bytesMax: number): Promise<unknown> {
  const chunks: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of message as AsyncIterable<Buffer>) {
    bytes += chunk.byteLength;
    if (bytes > bytesMax) return undefined;
    chunks.push(chunk);
  }
  return tryParseJson(Buffer.concat(chunks).toString("utf8"));
}
