import { type HttpHandler, NOT_FOUND } from "../http/exchange.ts";
import type { Routes } from "../http/routes.ts";
import type { JsonGatewayOptions } from "./json-call.ts";

/** JSON over HTTP, compatible with etcd's grpc-gateway. The implementation is loaded on the first request. */
export function jsonGateway(options: JsonGatewayOptions): Routes {
  let loading: Promise<HttpHandler> | undefined;
  const handle: HttpHandler = async (request) => {
    if (!options.isEnabled) return NOT_FOUND;
    loading ??= import("./json-handler.ts").then(({ jsonHandler }) => jsonHandler(options));
    return (await loading)(request);
  };
  return ["/v3/", "/v3beta/"].map((prefix) => ({ prefix, handle }));
}
