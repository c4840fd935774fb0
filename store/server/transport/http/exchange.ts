/** A non-gRPC request, over HTTP/1 or HTTP/2. */
export interface HttpRequest {
  readonly method: string;
  /** Path and query string. */
  readonly url: string;
  /** Names are lower case. `host` is also set for HTTP/2. */
  readonly headers: ReadonlyMap<string, string>;
  /** Applies backpressure. Throws if the client disconnects. */
  readonly body: AsyncIterable<Uint8Array>;
  /** Aborted when the client disconnects, the server stops, or the response has been sent. */
  readonly signal: AbortSignal;
  /** The client's address, for logs. */
  readonly peer: string;
  /** Whether the connection uses TLS. */
  readonly isSecure: boolean;
  /** The client certificate's common name, if it identifies the user. */
  readonly commonName?: string | undefined;
}

export interface HttpResponse {
  readonly status: number;
  /** The content type, or empty for none. */
  readonly type: string;
  readonly headers?: Readonly<Record<string, string>>;
  /** For an iterable, headers are sent immediately and chunks are pulled with backpressure. Throwing aborts the response. */
  readonly body: string | AsyncIterable<string>;
}

export type HttpHandler = (request: HttpRequest) => Promise<HttpResponse>;

export const JSON_TYPE = "application/json";
export const NOT_FOUND: HttpResponse = textResponse(404, "404 page not found");

/** Reads the whole body. Returns undefined if it exceeds `bytesMax`. */
export async function readBody({ body }: HttpRequest, bytesMax: number): Promise<Buffer | undefined> {
  const pieces: Uint8Array[] = [];
  let bytes = 0;
  for await (const piece of body) {
    bytes += piece.length;
    if (bytes > bytesMax) return undefined;
    pieces.push(piece);
  }
  return Buffer.concat(pieces);
}

/** A one-line text response, like Go's http.Error. */
export function textResponse(status: number, line: string): HttpResponse {
  return { status, type: "text/plain", body: `${line}\n` };
}

/** All response headers, with lower-case names. */
export function headersOf({ type, headers = {} }: HttpResponse): Record<string, string> {
  const named = Object.entries(headers).map(([name, value]) => [name.toLowerCase(), value]);
  return { ...(type !== "" && { "content-type": type }), ...Object.fromEntries(named) };
}
