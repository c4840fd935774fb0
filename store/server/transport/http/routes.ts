import { errorMessage } from "../../../../base/errors.ts";
import type { Logger } from "../../../../base/log/logger.ts";
import { type AnswerHttp, NOT_FOUND, textAnswer } from "./exchange.ts";

/** The first route whose prefix matches the path handles the request. */
export type Routes = readonly { readonly prefix: string; readonly answer: AnswerHttp }[];

/** Dispatches requests by prefix. The returned handler never rejects. */
export function routeHttp(routes: Routes, logger: Logger): AnswerHttp {
  return async (request) => {
    const route = routes.find(({ prefix }) => request.url.startsWith(prefix));
    if (route === undefined) return NOT_FOUND;
    try {
      return await route.answer(request);
    } catch (error) {
      if (!request.signal.aborted) {
        const stack = error instanceof Error ? error.stack : undefined;
        logger.error({ route: route.prefix, error: errorMessage(error), stack }, "HTTP request failed");
      }
      return textAnswer(500, errorMessage(error));
    }
  };
}
