import type { IncomingMessage, ServerResponse } from "node:http";
import { ApiError } from "./api-error.ts";

const BODY_MS_MAX = 60_000;

const POLICY = [
  "default-src 'none'",
  "script-src 'self'",
  "style-src 'self'",
  "img-src 'self'",
  "connect-src 'self'",
  "base-uri 'none'",
  "form-action 'none'",
  "frame-ancestors 'none'",
  "require-trusted-types-for 'script'",
  "trusted-types 'none'",
];

/** Set on every response. */
export const SECURITY_HEADERS: ReadonlyMap<string, string> = new Map([
  ["content-security-policy", POLICY.join("; ")],
  ["x-content-type-options", "nosniff"],
  ["cross-origin-resource-policy", "same-origin"],
  ["referrer-policy", "same-origin"],
  ["cache-control", "no-store"],
]);

export function sendJson(response: ServerResponse, status: number, value: unknown): void {
  const text = JSON.stringify(value ?? {});
  response.writeHead(status, { "content-type": "application/json" }).end(text);
}

/** Requiring JSON also prevents CSRF: cross-site forms can't send it, and scripts need CORS. Throws ApiError. */
export async function readJson(
  request: IncomingMessage,
  bytesMax: number,
  share?: BodyShare,
): Promise<unknown> {
  if (!/^application\/json\s*(?:;|$)/i.test(request.headers["content-type"] ?? ""))
    throw new ApiError("invalid", "The request's Content-Type must be application/json.");
  using _deadline = setTimeout(() => request.destroy(), BODY_MS_MAX);
  const chunks: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of request.iterator({ destroyOnReturn: false })) {
    bytes += chunk.length;
    if (bytes > bytesMax) throw new ApiError("invalid", `The request body is larger than ${bytesMax} bytes.`);
    share?.take(chunk.length);
    chunks.push(chunk);
  }
  try {
    return JSON.parse(Buffer.concat(chunks).toString("utf8"));
  } catch {
    throw new ApiError("invalid", "The request body is not valid JSON.");
  }
}

export function acceptsGzip(request: IncomingMessage): boolean {
  return /\bgzip\b(?!\s*;\s*q=0(?![.\d]*[1-9]))/.test(String(request.headers["accept-encoding"]));
}

/** The total size of the request bodies of all running actions. */
export const BODIES_BYTES_MAX = 32 * 1024 * 1024;
/** Requests up to this size always pass, so that large ones cannot keep a user from stopping a rollout. */
const SMALL_BYTES_MAX = 16 * 1024;

/** One request's share of the budget. Disposing of it releases the bytes. */
export interface BodyShare extends Disposable {
  /** Throws ApiError if the budget is exhausted. */
  take(bytes: number): void;
}

/** Counts bytes as they arrive, so a large Content-Length alone reserves nothing. */
export class BodyBudget {
  #heldBytes = 0;

  share(): BodyShare {
    let ownBytes = 0;
    return {
      take: (bytes) => {
        if (ownBytes + bytes > SMALL_BYTES_MAX && this.#heldBytes + bytes > BODIES_BYTES_MAX)
          throw new ApiError("busy", "Too many large requests are in progress. Retry in a moment.");
        ownBytes += bytes;
        this.#heldBytes += bytes;
      },
      [Symbol.dispose]: () => {
        this.#heldBytes -= ownBytes;
        ownBytes = 0;
      },
    };
  }
}
