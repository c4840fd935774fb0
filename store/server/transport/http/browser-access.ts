import { type HttpHandler, type HttpRequest, type HttpResponse, textResponse } from "./exchange.ts";

/** etcd's `--cors` and `--host-whitelist`. An empty list, or one with "*", allows all reads. */
export interface BrowserAccess {
  readonly cors: readonly string[];
  readonly "host-whitelist": readonly string[];
}

const READING_METHODS = ["GET", "HEAD", "OPTIONS"];
const PREFLIGHT: HttpResponse = { status: 200, type: "", body: "" };

/**
 * Middleware for CORS and for the host whitelist, which prevents DNS rebinding on connections without TLS.
 *
 * Browsers send simple POSTs without a preflight, so only origins explicitly allowed by `--cors` may read or write
 * keys. etcd allows any origin.
 */
export function withBrowserAccess(handle: HttpHandler, access: BrowserAccess): HttpHandler {
  const { cors: origins, "host-whitelist": hosts } = access;
  return async (request) => {
    const host = hostOf(request);
    if (!request.isSecure && !allowsAll(hosts) && !hosts.includes(host))
      return textResponse(
        421,
        `The host ${JSON.stringify(host)} is not in --host-whitelist. Add it there, or use TLS.`,
      );
    const page = request.headers.get("origin") ?? "";
    const isProbe = READING_METHODS.includes(request.method) && !request.url.startsWith("/v2/");
    if (page !== "" && !isProbe && !origins.includes(page) && !origins.includes("*"))
      return textResponse(403, `The origin ${JSON.stringify(page)} is not allowed. Add it to --cors.`);
    const response = request.method === "OPTIONS" ? PREFLIGHT : await handle(request);
    const origin = allowsAll(origins) ? "*" : origins.find((name) => name === page);
    if (origin === undefined) return response;
    const headers = {
      "access-control-allow-headers": "accept, content-type, authorization",
      "access-control-allow-methods": "POST, GET, OPTIONS, PUT, DELETE",
      "access-control-allow-origin": origin,
      ...response.headers,
    };
    return { ...response, headers };
  };
}

function allowsAll(names: readonly string[]): boolean {
  return names.length === 0 || names.includes("*");
}

/** The Host header without the port. */
function hostOf({ headers }: HttpRequest): string {
  const host = headers.get("host") ?? "";
  const [, inBrackets, plain] = /^(?:\[([^\]]*)\]|([^:]*)):[^:]*$/.exec(host) ?? [];
  return inBrackets ?? plain ?? host;
}
