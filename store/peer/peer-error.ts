import { CodedError } from "../../base/errors.ts";

/**
 * - EPEERMESSAGE: a malformed message.
 * - EPEERFRAME: a malformed or unexpected frame.
 * - EPEERVERSION: an unsupported protocol version.
 * - EPEERREFUSED: the peer rejected the connection or the call.
 * - EPEERTIMEOUT: the peer didn't respond in time.
 * - EPEERCLOSED: the connection failed or was closed.
 * - EPEERURL: an unusable peer URL.
 * - EPEERSNAPSHOT: a snapshot transfer failed.
 * - EPEERTOOLARGE: a call's request or response is too large.
 */
export type PeerErrorCode =
  | "EPEERMESSAGE"
  | "EPEERFRAME"
  | "EPEERVERSION"
  | "EPEERREFUSED"
  | "EPEERTIMEOUT"
  | "EPEERCLOSED"
  | "EPEERURL"
  | "EPEERSNAPSHOT"
  | "EPEERTOOLARGE";

export class PeerError extends CodedError<PeerErrorCode> {
  override readonly name = "PeerError";
}
