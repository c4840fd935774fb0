const AF_UNIX = 1;
const SOCK_DGRAM = 2;
const SOCK_CLOEXEC = 0x80000;
const MSG_DONTWAIT = 0x40;
/** sizeof(sun_path) */
const PATH_BYTES_MAX = 108;

/**
 * Returns a non-blocking function that sends one sd_notify(3) message, or throws. It calls libc, because Node has no
 * Unix datagram sockets and systemd accepts messages only from the main process. The socket is never closed.
 */
export async function openNotifySocket(socketPath: string): Promise<(message: string) => void> {
  const address = addressOf(socketPath);
  const { default: koffi } = await import("koffi");
  const libc = koffi.load("libc.so.6");
  const socket = libc.func("int socket(int, int, int)");
  const sendTo = libc.func("long sendto(int, const void *, size_t, int, const void *, unsigned int)");
  const strerror = libc.func("const char *strerror(int)");
  const checked = (result: number) => {
    if (result < 0) throw new Error(strerror(koffi.errno()));
    return result;
  };
  // Keep the socket open, so that the watchdog is still pinged when the process runs out of descriptors.
  const fd = checked(socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0));
  return (message) => {
    const bytes = Buffer.from(message);
    checked(sendTo(fd, bytes, bytes.length, MSG_DONTWAIT, address, address.length));
  };
}

/** Builds a `sockaddr_un`. A leading `@` means the abstract namespace. */
function addressOf(socketPath: string): Buffer {
  const name = Buffer.from(socketPath.replace(/^@/, "\0"));
  if (name.length >= PATH_BYTES_MAX)
    throw new Error(`the socket path has ${name.length} bytes, expected fewer than ${PATH_BYTES_MAX}`);
  return Buffer.concat([Buffer.from(Uint16Array.of(AF_UNIX).buffer), name]);
}
