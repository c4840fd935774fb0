/** A request that is not gRPC, in any version of HTTP. */
export interface HttpRequest {
  readonly method: string;
  /** The path with its query. */
  readonly url: string;
  /** Names are lower case. `host` is there in HTTP/2 too. */
  readonly headers: ReadonlyMap<string, string>;
  /** The client sends more only while this is read. It throws when the client leaves. */
  readonly body: AsyncIterable<Uint8Array>;
  /** Aborted when the exchange is over: the client has left, the server stops, or the answer is sent. */
  readonly signal: AbortSignal;
  /** The client's address, for logs. */
  readonly peer: string;
  /** The connection has TLS. */
  readonly isSecure: boolean;
  /** Of the client's certificate, if that names the user. */
  readonly commonName?: string | undefined;
}

export interface HttpAnswer {
  readonly status: number;
  /** Empty: the answer has no content type. */
  readonly type: string;
  readonly headers?: Readonly<Record<string, string>>;
  /** The head of a stream leaves at once. The next piece is asked for when the client has room. A throw breaks the answer off. */
  readonly body: string | AsyncIterable<string>;
}

export type AnswerHttp = (request: HttpRequest) => Promise<HttpAnswer>;

export const JSON_TYPE = "application/json";
export const NOT_FOUND: HttpAnswer = textAnswer(404, "404 page not found");

/** The whole body. Undefined: it has more than `bytesMax`. */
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

/** One line of text, as Go's servers write their errors. */
export function textAnswer(status: number, line: string): HttpAnswer {
  return { status, type: "text/plain", body: `${line}\n` };
}

/** All headers of an answer, with names in lower case. */
export function headersOf({ type, headers = {} }: HttpAnswer): Record<string, string> {
  const named = Object.entries(headers).map(([name, value]) => [name.toLowerCase(), value]);
  return { ...(type !== "" && { "content-type": type }), ...Object.fromEntries(named) };
}
