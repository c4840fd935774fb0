import { promisify } from "node:util";
import { gunzip, inflate } from "node:zlib";
import { errorCode } from "../../../../base/errors.ts";
import { GRPC_CODE } from "../../../proto/errors.ts";
import { CallError } from "../../rpc/service.ts";

const CODECS = new Map([
  ["gzip", promisify(gunzip)],
  ["deflate", promisify(inflate)],
]);

/** Decompresses a message on the thread pool, up to `bytesMax`. Throws CallError. */
export async function decompress(
  message: Buffer,
  { encoding, bytesMax }: { readonly encoding: string; readonly bytesMax: number },
): Promise<Buffer> {
  if (encoding === "identity") return message;
  const codec = CODECS.get(encoding);
  if (codec === undefined) {
    throw new CallError(
      GRPC_CODE.unimplemented,
      `Cannot unpack a message: encoding "${encoding}", expected gzip or deflate`,
    );
  }
  try {
    return await codec(message, { maxOutputLength: bytesMax });
  } catch (error) {
    throw errorCode(error) === "ERR_BUFFER_TOO_LARGE"
      ? new CallError(
          GRPC_CODE.resourceExhausted,
          `Cannot unpack a message: it has more than ${bytesMax} bytes`,
        )
      : new CallError(GRPC_CODE.internal, `Cannot unpack a message: it is not ${encoding}`);
  }
}
