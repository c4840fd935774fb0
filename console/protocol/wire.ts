/**
 * How the page and its server talk. Each address is relative to the page, so that a proxy may serve it below any path. The page
 * keeps its own place behind the `#`.
 */

/**
 * GET `api/stream/host/10.0.0.7?path=…` follows a view. Each part of the path is percent-encoded. The answer has server-sent
 * events: `data: `, one {@link Frame} as JSON, and an empty line. A stream that is refused gets a {@link Problem}.
 */
export const STREAM_PATH = "api/stream/";

/** POST `api/actions/NAME` with JSON. The answer is the action's JSON, or a {@link Problem} with a status of 400 or above. */
export const ACTIONS_PATH = "api/actions/";

/** POST a {@link Login}. The answer is `{}` with a cookie, or a {@link Problem}. */
export const LOGIN_PATH = "api/login";
/** POST `{}`. */
export const LOGOUT_PATH = "api/logout";

/** `logctl console` prints an address that ends in `#secret=…` where it has credentials of its own. The page logs in with that. */
export type Login = { readonly user: string; readonly password: string } | { readonly secret: string };

/** The topic that each stream carries beside that of its view. As a view, it is the only one. */
export const HEADER_TOPIC = "header";

/** A stream says something at least so often. One that is silent for three beats is broken, or a proxy holds it back. */
export const BEAT_EVERY_MS = 10_000;

export type Frame =
  /** The first one. `page` changes when the server has another build of the page. */
  | { readonly kind: "hello"; readonly page: string }
  | { readonly kind: "message"; readonly topic: string; readonly message: unknown }
  /** The topic has failed. The server starts it again after a while, and its next message is the whole. */
  | { readonly kind: "problem"; readonly topic: string; readonly problem: Problem }
  | { readonly kind: "beat" };

export interface Problem {
  readonly code: ProblemCode;
  /** Whole sentences for a person. */
  readonly message: string;
}

export type ProblemCode =
  /** Ask for a name and a password. */
  | "login"
  /** Only the address that `logctl console` has printed lets somebody in. */
  | "secret"
  /** This console does not serve this request, whoever asks. */
  | "refused"
  /** The login has no right to this. */
  | "denied"
  | "invalid"
  | "missing"
  /** Somebody else was faster. */
  | "conflict"
  /** A limit is reached. Try again later. */
  | "busy"
  | "store-away"
  | "failed";
