import type { Socket } from "node:net";

/** Gives the kernel all parts of a request in one `writev`. They are not copied, so they must not change until the answer is there. */
export function writeRequest(socket: Socket, parts: readonly Buffer[]): void {
  socket.cork();
  for (const part of parts) socket.write(part);
  socket.uncork();
}
