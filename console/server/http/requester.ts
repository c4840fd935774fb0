import type { IncomingHttpHeaders } from "node:http";
import { isLoopback, withoutBrackets } from "../../../base/net/address.ts";

/** Where a request comes from, as far as a server can tell. */
export interface Requester {
  /** Of the browser. A proxy on this machine is believed. */
  readonly address: string;
  /** The browser runs on this machine, or at the end of a tunnel, and calls the console by a name of the loopback. */
  readonly isLocal: boolean;
  /** The browser uses TLS, to the console or to a proxy. */
  readonly hasTls: boolean;
  /** Nobody on the network can read a password or a cookie. */
  readonly isPrivate: boolean;
  /** A page of another origin has made the request. */
  readonly isForeign: boolean;
}

export interface Arrival {
  readonly headers: IncomingHttpHeaders;
  readonly httpVersion: string;
  readonly socket: { readonly remoteAddress?: string | undefined; readonly encrypted?: boolean };
}

/** Their presence counts, never their value: a client can forge that. */
const PROXY_HEADER = /^(?:via|forwarded|x-forwarded-.*|x-real-ip)$/;

export function requesterOf({ headers, httpVersion, socket }: Arrival): Requester {
  const peer = (socket.remoteAddress ?? "").replace(/^::ffff:/, "");
  const isNear = isLoopback(peer);
  const origin = URL.parse(headers.origin ?? "");
  const scheme = origin?.protocol ?? `${listOf(headers["x-forwarded-proto"])[0]}:`;
  // A name that somebody has pointed at 127.0.0.1 is no name of the loopback (DNS rebinding).
  const isCalledLocal =
    hasLoopbackName(URL.parse(`http://${headers.host}`)) && (origin === null || hasLoopbackName(origin));
  const isPlainOnNetwork = scheme === "http:" && !isCalledLocal;
  // No browser speaks HTTP/1.0. A bare `proxy_pass` of nginx does, and adds no header.
  const isProxied = httpVersion === "1.0" || Object.keys(headers).some((name) => PROXY_HEADER.test(name));
  return {
    address: (isNear && listOf(headers["x-forwarded-for"]).at(-1)) || peer,
    isLocal: isNear && isCalledLocal && !isProxied,
    hasTls: socket.encrypted === true || scheme === "https:",
    isPrivate: (socket.encrypted === true || isNear) && !isPlainOnNetwork,
    isForeign: isForeign(headers),
  };
}

/** The browser's own word comes first, because it holds behind a proxy that changes Host. */
function isForeign(headers: IncomingHttpHeaders): boolean {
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
