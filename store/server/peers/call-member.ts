import { CodedError } from "../../../base/errors.ts";
import type { Member } from "../../membership/types.ts";
import { callPeer, type PeerCall } from "../../peer/peer-call.ts";
import { isStoreErrorCode } from "../../proto/errors.ts";

/**
 * Sends an RPC to another member, outside Raft. Rejects with a CodedError from the member or the transport, or with the
 * signal's reason.
 */
export type CallMember = (
  member: Pick<Member, "id" | "peerUrls">,
  call: PeerCall,
  options: { readonly timeoutMs: number; readonly signal: AbortSignal },
) => Promise<Uint8Array>;

/** Tries the member's peer URLs in order. Used at startup, before the transport exists. */
export const callMember: CallMember = async ({ peerUrls }, call, options) => {
  let failure = new CodedError("EPEERCALL", "Cannot call a member that has no peer URL");
  for (const url of peerUrls) {
    try {
      return await callPeer(url, call, options);
    } catch (error) {
      options.signal.throwIfAborted();
      if (!(error instanceof CodedError) || isStoreErrorCode(error.code)) throw error;
      failure = error;
    }
  }
  throw failure;
};
