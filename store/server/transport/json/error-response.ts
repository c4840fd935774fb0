import { GRPC_CODE, type GrpcCode } from "../../../proto/errors.ts";
import type { GrpcStatus } from "../../rpc/status.ts";
import { type HttpResponse, JSON_TYPE } from "../http/exchange.ts";

/** The mapping in google/rpc/code.proto. All other codes map to 500. */
const HTTP_STATUS: Readonly<Partial<Record<GrpcCode, number>>> = {
  [GRPC_CODE.canceled]: 499,
  [GRPC_CODE.invalidArgument]: 400,
  [GRPC_CODE.deadlineExceeded]: 504,
  [GRPC_CODE.notFound]: 404,
  [GRPC_CODE.alreadyExists]: 409,
  [GRPC_CODE.permissionDenied]: 403,
  [GRPC_CODE.resourceExhausted]: 429,
  [GRPC_CODE.failedPrecondition]: 400,
  [GRPC_CODE.aborted]: 409,
  [GRPC_CODE.outOfRange]: 400,
  [GRPC_CODE.unimplemented]: 501,
  [GRPC_CODE.unavailable]: 503,
  [GRPC_CODE.unauthenticated]: 401,
};

/** The response for a failed call. */
export function errorResponse(status: GrpcStatus): HttpResponse {
  const { code, details } = status;
  return {
    status: HTTP_STATUS[code] ?? 500,
    type: JSON_TYPE,
    ...(code === GRPC_CODE.unauthenticated && { headers: { "www-authenticate": details } }),
    body: errorText(status),
  };
}

/** The response for a stream that fails before its first message. */
export function streamErrorResponse(status: GrpcStatus): HttpResponse {
  return { status: HTTP_STATUS[status.code] ?? 500, type: JSON_TYPE, body: errorLine(status) };
}

/** The last line of a failed stream. */
export function errorLine(status: GrpcStatus): string {
  return `{"error":${errorText(status)}}\n`;
}

function errorText({ code, details }: GrpcStatus): string {
  return JSON.stringify({ code, message: details });
}
