import { errorMessage } from "../../../../base/errors.ts";
import type { Logger } from "../../../../base/log/logger.ts";
import { type HttpHandler, NOT_FOUND, textResponse } from "./exchange.ts";

/** The first route whose prefix matches the path handles the request. */
export type Routes = readonly { readonly prefix: string; readonly handle: HttpHandler }[];

/** Dispatches requests by prefix. The returned handler never rejects. */
export function routeHttp(routes: Routes, logger: Logger): HttpHandler {
  return async (request) => {
    const route = routes.find(({ prefix }) => request.url.startsWith(prefix));
    if (route === undefined) return NOT_FOUND;
    try {
      return await route.handle(request);
    } catch (error) {
      if (!request.signal.aborted) {
        const stack = error instanceof Error ? error.stack : undefined;
        logger.error({ route: route.prefix, error: errorMessage(error), stack }, "HTTP request failed");
      }
      return textResponse(500, errorMessage(error));
    }
  };
}
