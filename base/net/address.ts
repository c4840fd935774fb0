/** A host, by name or by address, and a port. */
export interface HostPort {
  /** An IPv6 address without brackets. */
  readonly host: string;
  readonly port: number;
}

/** `127.0.0.1:2379`, `[::1]:2379`. */
export function hostPortText({ host, port }: HostPort): string {
  return host.includes(":") ? `[${host}]:${port}` : `${host}:${port}`;
}

/** The inverse of {@link hostPortText}, for text that is known to be one. */
export function splitHostPort(text: string): HostPort {
  const colon = text.lastIndexOf(":");
  return { host: withoutBrackets(text.slice(0, colon)), port: Number(text.slice(colon + 1)) };
}

/** The host of a URL or of `host:port` by itself: brackets of an IPv6 address are taken off. */
export function withoutBrackets(host: string): string {
  return host.replace(/^\[|\]$/g, "");
}

/** `host` is a name, or an address without brackets. */
export function isLoopback(host: string): boolean {
  return /^(?:localhost|127(?:\.\d+){3}|::1)$/.test(host);
}

/** A port of TCP, or a socket in the file system. */
export type SocketAddress = HostPort | { readonly path: string };

/** The kernel's room for the path of a socket, without the closing NUL. */
export const SOCKET_PATH_BYTES_MAX = 107;

/** `127.0.0.1:2379`, `[::1]:2379`, `unix:/run/store.sock`. */
export function socketAddressText(address: SocketAddress): string {
  return "path" in address ? `unix:${address.path}` : hostPortText(address);
}

/** The inverse of {@link socketAddressText}, for text that is known to be one. */
export function splitSocketAddress(text: string): SocketAddress {
  return text.startsWith("unix:") ? { path: text.slice("unix:".length) } : splitHostPort(text);
}

/** The file of a `unix://` or `unixs://` URL; undefined for other URLs. As in etcd, `unix://a:1` is the file `a:1` in the working folder. */
export function socketPathOf(url: string): string | undefined {
  const path = /^unixs?:\/\/(.*)$/s.exec(url)?.[1];
  // Node takes a path of digits for a port.
  return path !== undefined && /^\d+$/.test(path) ? `./${path}` : path;
}
