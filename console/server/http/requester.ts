import type { IncomingHttpHeaders } from "node:http";
import { isLoopback, withoutBrackets } from "../../../base/net/address.ts";

/** Where a request comes from, as far as the server can tell. */
export interface Requester {
  /** The browser's address. X-Forwarded-For is trusted only from a proxy on this machine. */
  readonly address: string;
  /** The browser is on this machine or behind a tunnel, and uses a loopback host name. */
  readonly isLocal: boolean;
  /** The browser uses TLS, either to the console or to a proxy. */
  readonly hasTls: boolean;
  /** Passwords and cookies cannot be read on the network. */
  readonly isPrivate: boolean;
  /** A page of another origin made the request. */
  readonly isCrossOrigin: boolean;
}

export interface RawRequest {
  readonly headers: IncomingHttpHeaders;
  readonly httpVersion: string;
  readonly socket: { readonly remoteAddress?: string | undefined; readonly encrypted?: boolean };
}

/** Only the presence of these headers matters, since a client can forge their values. */
const PROXY_HEADER = /^(?:via|forwarded|x-forwarded-.*|x-real-ip)$/;

export function requesterOf({ headers, httpVersion, socket }: RawRequest): Requester {
  const peer = (socket.remoteAddress ?? "").replace(/^::ffff:/, "");
  const isLoopbackPeer = isLoopback(peer);
  const origin = URL.parse(headers.origin ?? "");
  const scheme = origin?.protocol ?? `${listOf(headers["x-forwarded-proto"])[0]}:`;
  // Check the name, not what it resolves to, to prevent DNS rebinding.
  const isCalledLocal =
    hasLoopbackName(URL.parse(`http://${headers.host}`)) && (origin === null || hasLoopbackName(origin));
  const isPlainOnNetwork = scheme === "http:" && !isCalledLocal;
  // No browser speaks HTTP/1.0, but a bare nginx `proxy_pass` does, and it adds no header.
  const isProxied = httpVersion === "1.0" || Object.keys(headers).some((name) => PROXY_HEADER.test(name));
  return {
    address: (isLoopbackPeer && listOf(headers["x-forwarded-for"]).at(-1)) || peer,
    isLocal: isLoopbackPeer && isCalledLocal && !isProxied,
    hasTls: socket.encrypted === true || scheme === "https:",
    isPrivate: (socket.encrypted === true || isLoopbackPeer) && !isPlainOnNetwork,
    isCrossOrigin: isCrossOrigin(headers),
  };
}

/** Prefers Sec-Fetch-Site, which stays valid behind a proxy that rewrites Host. */
function isCrossOrigin(headers: IncomingHttpHeaders): boolean {
  const site = headers["sec-fetch-site"];
  if (site !== undefined) return site !== "same-origin" && site !== "none";
  if (headers.origin === undefined) return false;
  const hosts = [headers.host ?? "", ...listOf(headers["x-forwarded-host"])];
  return !hosts.includes(URL.parse(headers.origin)?.host ?? "null");
}

function hasLoopbackName(url: URL | null): boolean {
  return url !== null && isLoopback(withoutBrackets(url.hostname));
}

function listOf(header: string | string[] | undefined): string[] {
  return header === undefined ? [] : String(header).split(/\s*,\s*/);
}
