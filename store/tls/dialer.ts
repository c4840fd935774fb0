import type { Socket } from "node:net";
import { startTls } from "../../base/net/tls-client.ts";
import type { CredentialFiles } from "./credentials.ts";
import { tlsFailureText } from "./handshake-errors.ts";
import { refusalOf, remoteCertificateOf } from "./remote-certificate.ts";
import type { Revocations } from "./revocations.ts";
import type { TlsDialer } from "./types.ts";

interface Dialing {
  readonly files: CredentialFiles;
  readonly revocations: Revocations;
  readonly host: string;
  readonly signal: AbortSignal;
}

/** The TLS client for connections to other members. */
export function tlsDialer(files: CredentialFiles, revocations: Revocations): TlsDialer {
  return { secure: (socket, host, { signal }) => secure(socket, { files, revocations, host, signal }) };
}

async function secure(plain: Socket, { files, revocations, host, signal }: Dialing): Promise<Socket> {
  plain.on("error", () => plain.destroy());
  const { dialing, crl: revoked } = await files.current();
  if (plain.destroyed) throw new Error("it closed the connection");
  const options = {
    host,
    secureContext: dialing,
    rejectUnauthorized: files.settings.selfSigned === undefined,
  };
  const socket = await startTls(plain, options, { signal }).catch((error: unknown) => {
    signal.throwIfAborted();
    const reason = tlsFailureText(error)?.reason ?? "it closed the connection during the TLS handshake";
    throw new Error(reason, { cause: error });
  });
  const remote = remoteCertificateOf(socket);
  const refusal = remote && refusalOf(remote, files.settings, revoked);
  if (refusal !== undefined) {
    socket.destroy();
    throw new Error(refusal);
  }
  // This connection carries the Raft log, so close it on revocation. The next dial fails and reports why.
  if (remote !== undefined)
    revocations.watch(socket, { serials: remote.serials, onRevoked: () => socket.destroy() });
  return socket;
}
