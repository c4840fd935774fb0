export interface HostPort {
  /** A name or an IP address. IPv6 addresses have no brackets. */
  readonly host: string;
  readonly port: number;
}

/** `127.0.0.1:2379`, `[::1]:2379`. */
export function hostPortText({ host, port }: HostPort): string {
  return host.includes(":") ? `[${host}]:${port}` : `${host}:${port}`;
}

/** The inverse of {@link hostPortText}. Does not validate. */
export function splitHostPort(text: string): HostPort {
  const colon = text.lastIndexOf(":");
  return { host: withoutBrackets(text.slice(0, colon)), port: Number(text.slice(colon + 1)) };
}

/** Strips the brackets from an IPv6 address. */
export function withoutBrackets(host: string): string {
  return host.replace(/^\[|\]$/g, "");
}

/** `host` is a name, or an address without brackets. */
export function isLoopback(host: string): boolean {
  return /^(?:localhost|127(?:\.\d+){3}|::1)$/.test(host);
}

/** A TCP address or a Unix socket. */
export type SocketAddress = HostPort | { readonly path: string };

/** sizeof(sun_path), less the terminating NUL. */
export const SOCKET_PATH_BYTES_MAX = 107;

/** `127.0.0.1:2379`, `[::1]:2379`, `unix:/run/store.sock`. */
export function socketAddressText(address: SocketAddress): string {
  return "path" in address ? `unix:${address.path}` : hostPortText(address);
}

/** The inverse of {@link socketAddressText}. Does not validate. */
export function splitSocketAddress(text: string): SocketAddress {
  return text.startsWith("unix:") ? { path: text.slice("unix:".length) } : splitHostPort(text);
}

/** The path of a `unix://` or `unixs://` URL, else undefined. As in etcd, `unix://a:1` is the relative path `a:1`. */
export function socketPathOf(url: string): string | undefined {
  const path = /^unixs?:\/\/(.*)$/s.exec(url)?.[1];
  // Node treats an all-digit path as a port.
  return path !== undefined && /^\d+$/.test(path) ? `./${path}` : path;
}
