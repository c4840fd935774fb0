import { type HostPort, hostPortText, splitHostPort } from "./net/address.ts";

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
