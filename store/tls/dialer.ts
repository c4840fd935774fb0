import { once } from "node:events";
import { isIP, type Socket } from "node:net";
import { connect } from "node:tls";
import type { CredentialFiles } from "./credentials.ts";
import { tlsFailureText } from "./failure-text.ts";
import { otherSideOf, refusalOf } from "./other-side.ts";
import type { TlsDialer } from "./port.ts";

/** The client's side of TLS, from one member to another. */
export function tlsDialer(files: CredentialFiles): TlsDialer {
  return { secure: (socket, host, { signal }) => secure(socket, { files, host, signal }) };
}

async function secure(
  plain: Socket,
  {
    files,
    host,
    signal,
  }: { readonly files: CredentialFiles; readonly host: string; readonly signal: AbortSignal },
): Promise<Socket> {
  plain.on("error", () => plain.destroy());
  const { dialing, revoked } = await files.current();
  if (plain.destroyed) throw new Error("it has closed the connection");
  const socket = connect({
    socket: plain,
    host,
    ...(isIP(host) === 0 && { servername: host }),
    secureContext: dialing,
    rejectUnauthorized: files.settings.selfSigned === undefined,
  });
  socket.on("error", () => socket.destroy());
  try {
    await once(socket, "secureConnect", { signal });
  } catch (error) {
    socket.destroy();
    signal.throwIfAborted();
    const reason =
      tlsFailureText(error, socket)?.reason ?? "it has closed the connection during the TLS handshake";
    throw new Error(reason, { cause: error });
  }
  const other = otherSideOf(socket);
  const refusal = other && refusalOf(other, files.settings, revoked);
  if (refusal === undefined) return socket;
  socket.destroy();
  throw new Error(refusal);
}
