import type { Socket } from "node:net";

/** Writes all parts with one `writev`. They are not copied, so they must not change until the response arrives. */
export function writeRequest(socket: Socket, parts: readonly Buffer[]): void {
  socket.cork();
  for (const part of parts) socket.write(part);
  socket.uncork();
}
