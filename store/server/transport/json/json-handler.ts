import { GRPC_CODE } from "../../../proto/errors.ts";
import { TimeSlicer } from "../../rpc/time-slicer.ts";
import { type HttpHandler, textResponse } from "../http/exchange.ts";
import { errorResponse } from "./error-response.ts";
import { JsonCall, type JsonGatewayOptions } from "./json-call.ts";
import { ROUTES } from "./routes.ts";

/** etcd's error message. */
const COMMON_NAME_IGNORED =
  "CommonName of client sending a request against gateway will be ignored and not used as expected";

/** Handles requests under /v3/ and /v3beta/. */
export function jsonHandler(options: JsonGatewayOptions): HttpHandler {
  const slicer = new TimeSlicer(options.clock);
  return async (request) => {
    // Browsers also send client certificates on cross-site requests (CSRF), so a certificate can't authenticate here.
    if (request.commonName && options.auth.isEnabled) return textResponse(400, COMMON_NAME_IGNORED);
    const method = ROUTES.get(request.url.replace(/\?.*/s, "").replace(/^\/v3beta\//, "/v3/"));
    if (method === undefined) return errorResponse({ code: GRPC_CODE.notFound, details: "Not Found" });
    if (request.method !== "POST")
      return errorResponse({ code: GRPC_CODE.unimplemented, details: "Method Not Allowed" });
    return new JsonCall(request, method, { ...options, slicer }).run();
  };
}
