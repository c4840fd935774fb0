/**
 * The HTTP API between the page and the server. URLs are relative to the page, so a reverse proxy can mount the console
 * under any path. The page's own route is in the URL fragment.
 */

/**
 * GET `api/stream/host/10.0.0.7?path=…` subscribes to a view's feed. Path segments are percent-encoded. The response is
 * a stream of server-sent events, each one {@link Frame} as JSON. A rejected request gets a {@link Problem}.
 */
export const STREAM_PATH = "api/stream/";

/** POST `api/actions/NAME` with JSON. The response is the action's JSON, or a {@link Problem} with status 400 or above. */
export const ACTIONS_PATH = "api/actions/";

/** POST a {@link Login}. The response is `{}` with a session cookie, or a {@link Problem}. */
export const LOGIN_PATH = "api/login";
/** POST `{}`. */
export const LOGOUT_PATH = "api/logout";

/** If `logctl console` has its own credentials, it prints a URL ending in `#secret=…`, which the page logs in with. */
export type Login = { readonly user: string; readonly password: string } | { readonly secret: string };

/** The feed that every stream carries besides its view's. Subscribing to it directly gives only this feed. */
export const HEADER_FEED = "header";

/** A stream that misses three heartbeats is broken, or a proxy is buffering it. */
export const HEARTBEAT_INTERVAL_MS = 10_000;

export type Frame =
  /** The first frame. `page` identifies the server's build of the page. In the other frames, `topic` is the feed's name. */
  | { readonly kind: "hello"; readonly page: string }
  | { readonly kind: "message"; readonly topic: string; readonly message: unknown }
  /** The feed failed. The server restarts it after a delay, beginning with a full snapshot. */
  | { readonly kind: "problem"; readonly topic: string; readonly problem: Problem }
  | { readonly kind: "beat" };

export interface Problem {
  readonly code: ProblemCode;
  /** Full sentences, for display. */
  readonly message: string;
}

export type ProblemCode =
  /** Prompt for a user name and password. */
  | "login"
  /** Access requires the secret link that `logctl console` printed. */
  | "secret"
  /** The console rejects this request regardless of the user. */
  | "refused"
  /** The user lacks the permission. */
  | "denied"
  | "invalid"
  | "missing"
  /** A concurrent change came first. */
  | "conflict"
  /** A limit was reached. Retry later. */
  | "busy"
  | "store-away"
  | "failed";

/** The data of the top bar. Every message of the feed is a full snapshot. */
export interface Header {
  /** Absent if the store has auth disabled. */
  readonly user?: string;
  /** Whether the user has logged in and can therefore log out. */
  readonly hasSession: boolean;
  /** Why the store is unavailable. The other fields then keep their last known values. */
  readonly storeAway?: string;
  /** Absent until the fleet is loaded, or if the user may not read it. */
  readonly hosts?: { readonly all: number; readonly down: number; readonly failing: number };
  /** Absent if no rollout is running. `percent` is the share of hosts reached. */
  readonly rollout?: { readonly percent: number };
}
