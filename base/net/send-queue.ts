// Node reports a write as done once the kernel has buffered it, and a slow link can take minutes to empty that buffer.

import type { Socket } from "node:net";
import { descriptorOf } from "../runtime/sockets.ts";

/** tcp(7). The number is the same on x64 and arm64. */
const SIOCOUTQ = 0x5411;

type Ioctl = (fd: number, request: number, result: Int32Array) => number;

let loading: Promise<Ioctl | undefined> | undefined;

/** The bytes that the kernel holds because the peer has not acknowledged them. Undefined if the kernel can't be asked. */
export async function sendQueueBytes(socket: Socket): Promise<number | undefined> {
  if (descriptorOf(socket) === undefined) return undefined;
  loading ??= import("koffi")
    .then(
      ({ default: koffi }): Ioctl => koffi.load("libc.so.6").func("int ioctl(int, unsigned long, void *)"),
    )
    .catch(() => undefined);
  const ioctl = await loading;
  // The socket may have closed meanwhile.
  const fd = descriptorOf(socket);
  const result = new Int32Array(1);
  return fd !== undefined && ioctl?.(fd, SIOCOUTQ, result) === 0 ? result[0] : undefined;
}
