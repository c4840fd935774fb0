/** One header field. It is validated once, however often the client references it. */
export interface Field {
  readonly name: string;
  readonly value: string;
  readonly isValid: boolean;
}

/** A request's headers. Requests with the same header block may share one object. */
export interface RequestHead {
  readonly kind: "request";
  readonly method: string;
  readonly path: string;
  readonly authority: string | undefined;
  /** Excludes pseudo-headers. If a name is repeated, the first value wins. */
  readonly headers: ReadonlyMap<string, string>;
  readonly contentLength: number | undefined;
}

export type HeaderBlock = RequestHead | { readonly kind: "trailers" | "malformed" };

const NAME = /^:?[a-z0-9!#$%&'*+.^_`|~-]+$/;
const NOT_IN_VALUE = /[\0\r\n]/;
const HTTP1_NAMES = new Set(["connection", "keep-alive", "proxy-connection", "transfer-encoding", "upgrade"]);
const PSEUDO_NAMES = [":method", ":path", ":scheme", ":authority"];
const MALFORMED: HeaderBlock = { kind: "malformed" };

/** RFC 9113 §8.2. */
export function checkedField(name: string, value: string): Field {
  const isValid =
    NAME.test(name) &&
    !NOT_IN_VALUE.test(value) &&
    !HTTP1_NAMES.has(name) &&
    (name !== "te" || value === "trailers") &&
    (name !== "content-length" || /^\d{1,15}$/.test(value));
  return { name, value, isValid };
}

/** Classifies a field list as a request, trailers or malformed (RFC 9113 §8.3). */
export function headerBlockOf(fields: readonly Field[]): HeaderBlock {
  const pseudo: (string | undefined)[] = [undefined, undefined, undefined, undefined];
  const headers = new Map<string, string>();
  for (const { name, value, isValid } of fields) {
    if (!isValid) return MALFORMED;
    if (name[0] === ":") {
      const index = PSEUDO_NAMES.indexOf(name);
      if (index === -1 || pseudo[index] !== undefined || headers.size > 0) return MALFORMED;
      pseudo[index] = value;
    } else if (!headers.has(name)) headers.set(name, value);
  }
  if (pseudo.every((value) => value === undefined)) return { kind: "trailers" };
  const [method, path, scheme, authority] = pseudo;
  if (!method || !path || !scheme) return MALFORMED;
  const length = headers.get("content-length");
  return {
    kind: "request",
    method,
    path,
    authority,
    headers,
    contentLength: length === undefined ? undefined : Number(length),
  };
}
