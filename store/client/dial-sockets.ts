import { AsyncLocalStorage } from "node:async_hooks";
import { subscribe } from "node:diagnostics_channel";
import type { Socket } from "node:net";

const listeners = new AsyncLocalStorage<(socket: Socket) => void>();

subscribe("net.client.socket", (message) => {
  listeners.getStore()?.((message as { readonly socket: Socket }).socket);
});

/**
 * Runs `dial`, and tells `onSocket` of each socket that is opened because of it, now or later.
 *
 * grpc-js cannot give up a dial: the socket outlives its channel for as long as the other side is silent. Such a socket keeps
 * the process from ending. The library does not hand it out, so Node is asked for it.
 */
export function withDialSockets<Result>(onSocket: (socket: Socket) => void, dial: () => Result): Result {
  return listeners.run(onSocket, dial);
}
