import type { IncomingMessage, ServerResponse } from "node:http";
import path from "node:path";
import { gzipSync } from "node:zlib";
import type { BuiltPage } from "./built-page.ts";
import { acceptsGzip } from "./messages.ts";

const TYPES: Readonly<Record<string, string>> = {
  ".html": "text/html",
  ".js": "text/javascript",
  ".css": "text/css",
  ".txt": "text/plain",
  ".svg": "image/svg+xml",
};

/** Handles GET and HEAD. */
export type PageFile = (request: IncomingMessage, response: ServerResponse) => void;

/** By path, without the leading slash. Browsers revalidate every time, so an upgrade takes effect at once. */
export function pageFiles({ digest, files }: BuiltPage): ReadonlyMap<string, PageFile> {
  return new Map(
    Object.entries(files).map(([name, text]) => [
      name === "index.html" ? "" : name,
      pageFile({ name, text, digest }),
    ]),
  );
}

function pageFile({ name, text, digest }: Readonly<Record<"name" | "text" | "digest", string>>): PageFile {
  const type = `${TYPES[path.extname(name)]}; charset=utf-8`;
  const headers = {
    "content-type": type,
    "cache-control": "no-cache",
    etag: `W/"${digest}"`,
    vary: "accept-encoding",
  };
  let compressed: Buffer | undefined;
  return (request, response) => {
    if (request.headers["if-none-match"]?.includes(digest))
      return void response.writeHead(304, headers).end();
    if (!acceptsGzip(request)) return void response.writeHead(200, headers).end(text);
    compressed ??= gzipSync(text);
    response.writeHead(200, { ...headers, "content-encoding": "gzip" }).end(compressed);
  };
}
