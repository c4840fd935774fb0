import { NOT_FOUND } from "../transport/http/exchange.ts";
import type { V2Api, V2ApiOptions } from "./v2-api.ts";

const prefix = "/v2/";

/** The route for the v2 API. Without `--enable-v2` it returns 404, and the implementation isn't loaded. */
export function v2Route(
  flags: {
    readonly "enable-v2": boolean;
    readonly "max-request-bytes": number;
    readonly "max-txn-ops": number;
  },
  options: Omit<V2ApiOptions, "requestBytesMax" | "txnOpsMax"> & {
    readonly onFatal: (error: unknown) => void;
  },
): V2Api & { readonly prefix: string } {
  if (!flags["enable-v2"]) return { prefix, handle: async () => NOT_FOUND, stopped: Promise.resolve() };
  const limits = { requestBytesMax: flags["max-request-bytes"], txnOpsMax: flags["max-txn-ops"] };
  const api = import("./v2-api.ts").then(({ startV2Api }) => startV2Api({ ...options, ...limits }));
  return {
    prefix,
    handle: async (request) => (await api).handle(request),
    stopped: api.then(({ stopped }) => stopped).catch(options.onFatal),
  };
}
