import { bytesOf, WireReader, WireWriter } from "./wire.ts";

export interface VersionRange {
  readonly min: number;
  readonly max: number;
}

/** One kind of request, in all versions that the agent speaks. The fields are those of Kafka's `common/message/<name>Request.json`. */
export interface Api<Request, Response> {
  readonly name: string;
  readonly key: number;
  readonly versions: VersionRange;
  /** The first flexible version. Absent: none of ours is flexible. */
  readonly flexibleFrom?: number;
  /** The header of the answer has no tags, also in a flexible version. */
  readonly hasPlainHeader?: boolean;
  write(writer: WireWriter, request: Request, version: number): void;
  read(reader: WireReader, version: number): Response;
}

/** The newest version that both sides know. Undefined: there is none. */
export function commonVersion(ours: VersionRange, theirs: VersionRange | undefined): number | undefined {
  if (theirs === undefined) return undefined;
  const version = Math.min(ours.max, theirs.max);
  return version >= Math.max(ours.min, theirs.min) ? version : undefined;
}

/** The frame of a request, as buffers that are written one after another. */
export function encodeRequest<Request>(
  api: Api<Request, unknown>,
  request: Request,
  { version, id, clientId }: { readonly version: number; readonly id: number; readonly clientId: Buffer },
): readonly Buffer[] {
  const writer = new WireWriter(layoutOf(api, version));
  // The client id has the old kind of length in all versions.
  writer.int32(0).int16(api.key).int16(version).int32(id).int16(clientId.length).raw(clientId).tags();
  api.write(writer, request, version);
  const parts = writer.tags().finish();
  parts[0]?.writeInt32BE(bytesOf(parts) - 4);
  return parts;
}

/** `body` is all behind the correlation id. Throws CodedError "EKAFKAFRAME". */
export function decodeResponse<Response>(
  api: Api<never, Response>,
  body: Buffer,
  version: number,
): { readonly response: Response; readonly throttleTimeMs: number } {
  const reader = new WireReader(body, layoutOf(api, version));
  if (api.hasPlainHeader !== true) reader.tags();
  const response = api.read(reader, version);
  return { response, throttleTimeMs: reader.throttleTimeMs };
}

function layoutOf({ flexibleFrom }: Api<never, unknown>, version: number): { isFlexible: boolean } {
  return { isFlexible: flexibleFrom !== undefined && version >= flexibleFrom };
}
