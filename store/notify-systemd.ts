import { errorMessage } from "../base/errors.ts";
import type { Logger } from "../base/log.ts";

const AF_UNIX = 1;
const SOCK_DGRAM = 2;
const MSG_DONTWAIT = 0x40;
/** sizeof(sun_path) */
const PATH_BYTES_MAX = 108;

/**
 * Tells systemd that the store serves (sd_notify(3)), for a unit with `Type=notify`. systemd takes this only from the main process,
 * and Node has no Unix datagrams. So it calls the C library. Does nothing without a socket. Never rejects.
 */
export async function notifyReady(socketPath: string | undefined, logger: Logger): Promise<void> {
  if (socketPath === undefined || socketPath === "") return;
  try {
    await sendDatagram(addressOf(socketPath), Buffer.from("READY=1"));
  } catch (error) {
    logger.error(
      { socket: socketPath, reason: errorMessage(error) },
      "failed to notify systemd for readiness",
    );
  }
}

/** A `sockaddr_un`. A name with `@` in front is abstract. */
function addressOf(socketPath: string): Buffer {
  const name = Buffer.from(socketPath.replace(/^@/, "\0"));
  if (name.length >= PATH_BYTES_MAX)
    throw new Error(`its name has ${name.length} bytes, expected fewer than ${PATH_BYTES_MAX}`);
  return Buffer.concat([Buffer.from(Uint16Array.of(AF_UNIX).buffer), name]);
}

async function sendDatagram(address: Buffer, message: Buffer): Promise<void> {
  const { default: koffi } = await import("koffi");
  const libc = koffi.load("libc.so.6");
  const socket = libc.func("int socket(int, int, int)");
  const sendTo = libc.func("long sendto(int, const void *, size_t, int, const void *, unsigned int)");
  const close = libc.func("int close(int)");
  const strerror = libc.func("const char *strerror(int)");
  const checked = (result: number) => {
    if (result < 0) throw new Error(strerror(koffi.errno()));
    return result;
  };
  const fd = checked(socket(AF_UNIX, SOCK_DGRAM, 0));
  try {
    checked(sendTo(fd, message, message.length, MSG_DONTWAIT, address, address.length));
  } finally {
    close(fd);
  }
}
