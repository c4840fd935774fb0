import { isReadOnly } from "../../../store/apply/validate.ts";
import { AUTH_ERRORS, GRPC_CODE, STORE_ERRORS } from "../../../store/proto/errors.ts";
import type {
  AlarmResponse,
  AuthenticateResponse,
  LeaseGrantResponse,
  LeaseLeasesResponse,
  LeaseTimeToLiveResponse,
  RangeStreamResponse,
  RequestOp,
  ResponseHeader,
  StatusResponse,
  TxnRequest,
} from "../../../store/proto/gen/rpc.ts";
import type { CallResult } from "./connection.ts";
import { pathOfDifference } from "./difference.ts";
import type { Explained } from "./explained.ts";
import type { Method } from "./methods.ts";
import type { Both } from "./stores.ts";

export interface CallContext {
  readonly method: Method;
  /** The request's fields. Undefined for a malformed request, and for a stream of requests. */
  readonly request: object | undefined;
  /** How far apart in time the two stores may have handled the same request. */
  readonly skewSeconds: number;
  readonly hasExtendedLeases: () => boolean;
  readonly note: (name: Explained) => void;
}

const NO_MESSAGE = "grpc: error unmarshalling request";
const TOO_LARGE = /^(?:grpc: r|R)eceived message larger than max \((\d+) vs\.? (\d+)\)$/;
/** What a new etcd reports until it has persisted its storage version. */
const EARLY_STORAGE_VERSIONS: ReadonlySet<string> = new Set(["", "3.5.0", "3.6.0"]);
const textsOf = (...errors: (readonly [number, string])[]) => new Set(errors.map(([, text]) => text));
const CALLER_ERRORS = textsOf(
  AUTH_ERRORS.UserEmpty,
  AUTH_ERRORS.InvalidAuthToken,
  AUTH_ERRORS.PermissionDenied,
);
/** Errors that etcd detects before it authenticates the caller. */
const EARLY_ERRORS = textsOf(
  STORE_ERRORS.EmptyKey,
  STORE_ERRORS.ValueProvided,
  STORE_ERRORS.LeaseProvided,
  STORE_ERRORS.InvalidSortOption,
  STORE_ERRORS.TooManyOps,
  STORE_ERRORS.DuplicateKey,
  STORE_ERRORS.KeyNotFound,
  STORE_ERRORS.RequestTooLarge,
  STORE_ERRORS.NoSpace,
  STORE_ERRORS.Corrupt,
  AUTH_ERRORS.PasswordTooLong,
  [0, NO_MESSAGE],
  [0, "RangeStream does not support custom sort orders"],
  [0, "RangeStream does not support revision filters"],
);

/** Normalizes both results by removing the differences that explained.ts allows. */
export function comparable(results: Both<CallResult>, context: CallContext): Both<CallResult> {
  const { method, note, skewSeconds } = context;
  const [etcd, ours] = [normalized(results[0], context), normalized(results[1], context)];
  const explanation = etcd.text === ours.text ? undefined : explainRejection([etcd, ours], context);
  if (explanation !== undefined) {
    note(explanation);
    return [etcd, etcd];
  }
  if (method === "Status") {
    const [theirs, mine] = [etcd.messages[0], ours.messages[0]] as (StatusResponse | undefined)[];
    if (theirs && mine && EARLY_STORAGE_VERSIONS.has(theirs.storageVersion))
      theirs.storageVersion = mine.storageVersion;
  }
  if (method === "LeaseTimeToLive") {
    const [theirs, mine] = [etcd.messages[0], ours.messages[0]] as (LeaseTimeToLiveResponse | undefined)[];
    if (theirs && mine && theirs.TTL > 0 && mine.TTL <= mine.grantedTTL) {
      const isNear = Math.abs(theirs.TTL - mine.TTL) <= skewSeconds;
      if (isNear || (mine.TTL > theirs.TTL && context.hasExtendedLeases())) mine.TTL = theirs.TTL;
    }
  }
  if (pathOfDifference(...results) !== undefined && pathOfDifference(etcd, ours) === undefined)
    note(etcd.code === GRPC_CODE.ok ? (NORMALIZED_AS[method] ?? "own numbers") : "words of a library");
  return [etcd, ours];
}

const NORMALIZED_AS: Partial<Record<Method, Explained>> = {
  RangeStream: "pieces",
  Alarm: "no order",
  LeaseLeases: "no order",
  LeaseTimeToLive: "no order",
};
const KEY_METHODS: ReadonlySet<Method> = new Set(["Range", "RangeStream", "Put", "DeleteRange", "Txn"]);

/** Explains why only logstore rejected a call, or gave a different error. Neither store has written anything. */
function explainRejection(
  [etcd, ours]: Both<CallResult>,
  { method, request }: CallContext,
): Explained | undefined {
  const txn = method === "Txn" ? (request as TxnRequest | undefined) : undefined;
  if (ours.text === STORE_ERRORS.Corrupt[1]) {
    const isRead = method === "Range" || method === "RangeStream" || (txn !== undefined && isReadOnly(txn));
    return isRead ? "reads under CORRUPT" : undefined;
  }
  // Key permissions are checked at the same point as in etcd.
  const isAboutKeys = ours.text === AUTH_ERRORS.PermissionDenied[1] && KEY_METHODS.has(method);
  if (isAboutKeys && etcd.text === STORE_ERRORS.Corrupt[1] && txn !== undefined && isReadOnly(txn))
    return "nested read";
  if (!CALLER_ERRORS.has(ours.text) || isAboutKeys) return undefined;
  // etcd lets any caller get its own user, and an unauthenticated caller's name is empty.
  const isEmptyUser = method === "UserGet" && Reflect.get(request ?? {}, "name") === "";
  const needsNoPermission = isEmptyUser || (txn !== undefined && namesNoKey(txn));
  return EARLY_ERRORS.has(etcd.text) || needsNoPermission ? "login first" : undefined;
}

function namesNoKey({ compare, success, failure }: TxnRequest): boolean {
  const isEmpty = ({ request }: RequestOp) => request?.$case === "requestTxn" && namesNoKey(request.value);
  return compare.length === 0 && success.every(isEmpty) && failure.every(isEmpty);
}

/** Terms differ between runs, so compare only whether one is set. */
export function normalizeTerm({ header }: { readonly header?: ResponseHeader | undefined }): void {
  if (header !== undefined) header.raftTerm = Math.sign(header.raftTerm);
}

function normalized({ code, text, messages }: CallResult, context: CallContext): CallResult {
  const isStream = context.method === "RangeStream";
  for (const message of messages)
    normalizeTerm(isStream ? ((message as RangeStreamResponse).rangeResponse ?? {}) : message);
  return {
    code,
    text: text.startsWith(NO_MESSAGE)
      ? NO_MESSAGE
      : text.replace(TOO_LARGE, "message larger than max ($1 vs. $2)"),
    messages: isStream
      ? joined(messages as RangeStreamResponse[])
      : messages.map((message) => normalizedMessage(message, context)),
  };
}

function normalizedMessage(message: object, { method, request }: CallContext): object {
  switch (method) {
    case "Authenticate":
      return { ...message, token: (message as AuthenticateResponse).token !== "" };
    case "LeaseGrant":
      if (Reflect.get(request ?? {}, "ID") !== 0n) return message;
      return { ...message, ID: (message as LeaseGrantResponse).ID > 0n };
    case "LeaseLeases":
      return { ...message, leases: (message as LeaseLeasesResponse).leases.map(({ ID }) => `${ID}`).sort() };
    case "LeaseTimeToLive":
      return { ...message, keys: (message as LeaseTimeToLiveResponse).keys.toSorted(Buffer.compare) };
    case "Alarm": {
      const { alarms } = message as AlarmResponse;
      return { ...message, alarms: alarms.map(({ memberID, alarm }) => `${memberID} ${alarm}`).sort() };
    }
    case "Status": {
      const { dbSize, dbSizeInUse, raftIndex, raftAppliedIndex, raftTerm, ...rest } =
        message as StatusResponse;
      const own = [dbSize, dbSizeInUse, raftIndex, raftAppliedIndex, raftTerm].map(Math.sign);
      // Go's protobuf library prints one or two spaces between fields, depending on a hash of the binary.
      return { ...rest, own, errors: rest.errors.map((text) => text.replaceAll("  ", " ")).sort() };
    }
    default:
      return message;
  }
}

/** Merges the chunks of a range stream. If any but the last has more than keys, they are compared unmerged. */
function joined(pieces: readonly RangeStreamResponse[]): object[] {
  const ranges = pieces.map(({ rangeResponse }) => rangeResponse);
  const isPlain = ranges
    .slice(0, -1)
    .every((range) => range && !range.header && !range.more && range.count === 0);
  if (ranges.length === 0 || !isPlain) return [...pieces];
  return [{ ...ranges.at(-1), kvs: ranges.flatMap((range) => range?.kvs ?? []) }];
}
