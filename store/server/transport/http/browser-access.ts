import { type AnswerHttp, type HttpAnswer, type HttpRequest, textAnswer } from "./exchange.ts";

/** etcd's `--cors` and `--host-whitelist`. A list that is empty, or has "*", lets all read. */
export interface BrowserAccess {
  readonly cors: readonly string[];
  readonly "host-whitelist": readonly string[];
}

const READING_METHODS = ["GET", "HEAD", "OPTIONS"];
const PREFLIGHT: HttpAnswer = { status: 200, type: "", body: "" };

/**
 * The same answers, with the rules for web pages: which origins may read them, and under which names the member may be asked
 * without TLS. The second keeps a page from reaching the member by pointing its own name at it.
 *
 * A browser sends a POST without asking. So only a page that `--cors` allows in so many words may read or write keys. In etcd, any may.
 */
export function withBrowserAccess(answer: AnswerHttp, access: BrowserAccess): AnswerHttp {
  const { cors: origins, "host-whitelist": hosts } = access;
  return async (request) => {
    const host = hostOf(request);
    if (!request.isSecure && !allowsAll(hosts) && !hosts.includes(host))
      return textAnswer(
        421,
        `The host ${JSON.stringify(host)} is not in --host-whitelist. Add it there, or use TLS.`,
      );
    const page = request.headers.get("origin") ?? "";
    const isProbe = READING_METHODS.includes(request.method) && !request.url.startsWith("/v2/");
    if (page !== "" && !isProbe && !origins.includes(page) && !origins.includes("*"))
      return textAnswer(403, `The web page at ${JSON.stringify(page)} is not in --cors. Add it there.`);
    const answered = request.method === "OPTIONS" ? PREFLIGHT : await answer(request);
    const origin = allowsAll(origins) ? "*" : origins.find((name) => name === page);
    if (origin === undefined) return answered;
    const headers = {
      "access-control-allow-headers": "accept, content-type, authorization",
      "access-control-allow-methods": "POST, GET, OPTIONS, PUT, DELETE",
      "access-control-allow-origin": origin,
      ...answered.headers,
    };
    return { ...answered, headers };
  };
}

function allowsAll(names: readonly string[]): boolean {
  return names.length === 0 || names.includes("*");
}

/** Without the port. */
function hostOf({ headers }: HttpRequest): string {
  const host = headers.get("host") ?? "";
  const [, inBrackets, plain] = /^(?:\[([^\]]*)\]|([^:]*)):[^:]*$/.exec(host) ?? [];
  return inBrackets ?? plain ?? host;
}
