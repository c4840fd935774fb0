import { errorCode, errorMessage } from "../../../base/errors.ts";
import { FIRST_AUTH_REVISION } from "../../auth/auth-store.ts";
import type { Member } from "../../membership/types.ts";
import type { CallHandler } from "../../peer/peer-call.ts";
import { EMPTY_BYTES } from "../../proto/binary-reader.ts";
import { GRPC_CODE } from "../../proto/errors.ts";
import { idText } from "../../raft/id-text.ts";
import type { Replica } from "../../replica/replica.ts";
import type { CallMember } from "../peers/call-member.ts";
import { CallError } from "../rpc/service.ts";

/** Peer call that checks whether a member can apply auth entries. Request and response are empty. */
const AUTH_SUPPORT_CALL = "knows-users";
/** The end of the error message with which an older member rejects the call. */
const UNKNOWN_CALL = "this version does not know it";
/** A member that doesn't respond within this time is considered offline. */
const AUTH_SUPPORT_TIMEOUT_MS = 2_000;

/** Wraps a peer call handler to also advertise auth support. */
export function withAuthSupportCall(handle: CallHandler): CallHandler {
  return (call, options) =>
    call.method === AUTH_SUPPORT_CALL ? Promise.resolve(EMPTY_BYTES) : handle(call, options);
}

/**
 * Rejects the first auth change while a member without auth support is running, because that member would halt on the
 * entry. Offline members are ignored: they aren't part of the quorum, and must be upgraded before they rejoin. Throws
 * CallError.
 */
export async function checkMembersSupportAuth(
  { replica, callMember }: { readonly replica: Replica; readonly callMember: CallMember },
  { signal }: { readonly signal: AbortSignal },
): Promise<void> {
  const { auth, members } = replica.state;
  if (auth.revision !== FIRST_AUTH_REVISION) return;
  const isOld = (member: Member) =>
    callMember(
      member,
      { method: AUTH_SUPPORT_CALL, body: EMPTY_BYTES },
      { timeoutMs: AUTH_SUPPORT_TIMEOUT_MS, signal },
    ).then(
      () => false,
      (error: unknown) => errorCode(error) === "EPEERCALL" && errorMessage(error).endsWith(UNKNOWN_CALL),
    );
  const others = members.filter(({ id }) => id !== replica.memberId);
  const responses = await Promise.all(others.map(isOld));
  signal.throwIfAborted();
  const names = others.filter((_, index) => responses[index]).map(({ name, id }) => name || idText(id));
  if (names.length === 0) return;
  throw new CallError(
    GRPC_CODE.failedPrecondition,
    `logstore: users and roles require logstore 0.2.0 or later. Upgrade these members first: ${names.join(", ")}`,
  );
}
