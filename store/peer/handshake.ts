import { idText } from "../raft/id-text.ts";
import { FieldReader, type FieldWriter } from "./fields.ts";
import { encodeFrame, FRAME_TYPE, type Frame } from "./frame.ts";
import { PeerError } from "./peer-error.ts";

/** The latest version of the peer protocol. */
const PEER_VERSION = 1;
/** The maximum size of a hello or its response. */
export const HANDSHAKE_BYTES_MAX = 16 * 1024;
const PEER_URLS_MAX = 32;
const MAGIC = Buffer.from("logspeer", "latin1");

/**
 * What a connection carries. A "call" is a single request, open to anyone who speaks the protocol. The IDs in its hello
 * are 0, because a joining member calls before it knows the cluster's ID or its own.
 */
export type ConnectionKind = "messages" | "snapshot" | "call";
/** The index is the wire code. */
export const CONNECTION_KINDS: readonly ConnectionKind[] = ["messages", "snapshot", "call"];
/** Set in the hello's kind code on a dialled-back connection. */
const DIAL_BACK_BIT = 0x80;

/** The dialler's first frame. */
export interface Hello {
  readonly kind: ConnectionKind;
  readonly clusterId: bigint;
  readonly from: bigint;
  /** The member that the dialler expects to reach. */
  readonly to: bigint;
  /** The dialler's peer URLs, for a listener that doesn't know it yet. */
  readonly peerUrls: readonly string[];
  /** The listener requested this connection. The two sides swap roles after the handshake. */
  readonly isDialBack?: true;
}

/** Why a listener rejects a connection. The wire code is the index plus 1; 0 means accepted. */
const REFUSALS = [
  "malformed",
  "version",
  "cluster",
  "removed",
  "unknown",
  "target",
  "busy",
  "unasked",
] as const;
export type Refusal = (typeof REFUSALS)[number];

export interface HelloResponse {
  readonly refusal: Refusal | undefined;
  /** The listener's own IDs and version. */
  readonly clusterId: bigint;
  readonly memberId: bigint;
  readonly version: number;
}

export function encodeHello(hello: Hello): Buffer {
  return encodeFrame(FRAME_TYPE.hello, (target) => {
    writeStart(target);
    target.uint8(CONNECTION_KINDS.indexOf(hello.kind) | (hello.isDialBack ? DIAL_BACK_BIT : 0));
    target.uint64(hello.clusterId);
    target.uint64(hello.from);
    target.uint64(hello.to);
    const peerUrls = hello.peerUrls.slice(0, PEER_URLS_MAX);
    target.uint8(peerUrls.length);
    for (const url of peerUrls) target.string(url);
  });
}

/** Throws PeerError: EPEERVERSION for a newer version, EPEERMESSAGE otherwise. */
export function decodeHello(frame: Frame): Hello {
  const source = startOf(frame, FRAME_TYPE.hello, "a peer's handshake");
  const version = source.uint16();
  if (version > PEER_VERSION) {
    throw new PeerError(
      "EPEERVERSION",
      `Incompatible peer: format version ${version}, expected ${PEER_VERSION} or less`,
    );
  }
  const kindCode = source.uint8();
  const kind = CONNECTION_KINDS[kindCode & ~DIAL_BACK_BIT];
  if (kind === undefined) throw source.malformed(`unknown connection type ${kindCode}`);
  const hello = { kind, clusterId: source.uint64(), from: source.uint64(), to: source.uint64() };
  const count = source.uint8();
  if (count > PEER_URLS_MAX) {
    throw source.malformed(`expected at most ${PEER_URLS_MAX} peer URLs, not ${count}`);
  }
  const peerUrls = Array.from({ length: count }, () => source.string());
  source.end();
  return kindCode & DIAL_BACK_BIT ? { ...hello, peerUrls, isDialBack: true } : { ...hello, peerUrls };
}

export function encodeHelloResponse(response: Omit<HelloResponse, "version">): Buffer {
  return encodeFrame(FRAME_TYPE.helloResponse, (target) => {
    writeStart(target);
    target.uint8(response.refusal === undefined ? 0 : 1 + REFUSALS.indexOf(response.refusal));
    target.uint64(response.clusterId);
    target.uint64(response.memberId);
  });
}

/** Throws PeerError EPEERMESSAGE. Ignores trailing fields from a newer version. */
export function decodeHelloResponse(frame: Frame): HelloResponse {
  const source = startOf(frame, FRAME_TYPE.helloResponse, "a peer's handshake response");
  const version = source.uint16();
  const code = source.uint8();
  const refusal = code === 0 ? undefined : REFUSALS[code - 1];
  if (code !== 0 && refusal === undefined) throw source.malformed(`unknown rejection code ${code}`);
  const response = { refusal, clusterId: source.uint64(), memberId: source.uint64(), version };
  if (version <= PEER_VERSION) source.end();
  return response;
}

/** A rejected handshake, as the dialler sees it. Uses etcd's messages where they exist. */
export class PeerRefusal extends PeerError {
  readonly reason: Refusal;

  constructor(reason: Refusal, response: HelloResponse, hello: Hello) {
    super("EPEERREFUSED", refusalText(reason, response, hello));
    this.reason = reason;
  }
}

function refusalText(reason: Refusal, response: HelloResponse, hello: Hello): string {
  const peer = idText(hello.to);
  switch (reason) {
    case "malformed":
      return `request sent was ignored by peer ${peer}: it cannot read the handshake`;
    case "version":
      return (
        `request sent was ignored by peer ${peer}: ` +
        `format version ${PEER_VERSION}, expected ${response.version} or less`
      );
    case "cluster":
      return (
        `request sent was ignored (cluster ID mismatch: ` +
        `peer[${peer}]=${idText(response.clusterId)}, local=${idText(hello.clusterId)})`
      );
    case "removed":
      return "the member has been permanently removed from the cluster";
    case "unknown":
      return `peer ${peer} failed to find local node ${idText(hello.from)}`;
    case "target":
      return (
        `request sent was ignored (to field mismatch: ` +
        `expected member ${peer}, but found member ${idText(response.memberId)} at that URL)`
      );
    case "busy":
      return `peer ${peer} is already receiving a snapshot from this member`;
    case "unasked":
      return `peer ${peer} did not request a reverse connection`;
    default:
      return reason satisfies never;
  }
}

function writeStart(target: FieldWriter): void {
  target.bytes(MAGIC);
  target.uint16(PEER_VERSION);
}

function startOf(frame: Frame, type: number, what: string): FieldReader {
  const source = new FieldReader(frame.body, what);
  if (frame.type !== type) throw source.malformed(`expected frame type ${type}, not ${frame.type}`);
  if (!source.bytes(MAGIC.length).equals(MAGIC)) throw source.malformed("wrong magic number");
  return source;
}
