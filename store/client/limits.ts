import { CodedError } from "../../base/errors.ts";

/** Timeouts and retry limits of the store client. */
export interface ClientLimits {
  /** For connecting to one endpoint (TCP, TLS and HTTP/2), not counting the DNS lookup. */
  readonly dialTimeoutMs: number;
  /** The first endpoint's head start. After it, the others are dialled too and the first to connect wins. */
  readonly dialAloneMs: number;
  /** For one attempt. After it, the request is retried on another endpoint if that is safe. */
  readonly tryTimeoutMs: number;
  /** For a whole call including retries, not counting the first DNS lookup of each endpoint. */
  readonly callTimeoutMs: number;
  readonly retriesMax: number;
  /** Exponential backoff with full jitter. The ceiling doubles with each round over the endpoints. */
  readonly backoffBaseMs: number;
  readonly backoffMaxMs: number;
  /** Idle time before an HTTP/2 ping, while a call or watch is open. etcd rejects less than 5 s. */
  readonly keepAliveTimeMs: number;
  /** How long to wait for the ping's response before dropping the connection. */
  readonly keepAliveTimeoutMs: number;
}

/** Not a zod schema: only programs set these, and short commands should not have to load zod. */
const DEFAULTS: ClientLimits = {
  dialTimeoutMs: 2_000,
  dialAloneMs: 200,
  tryTimeoutMs: 5_000,
  callTimeoutMs: 10_000,
  retriesMax: 100,
  backoffBaseMs: 100,
  backoffMaxMs: 10_000,
  keepAliveTimeMs: 30_000,
  keepAliveTimeoutMs: 10_000,
};

/** Applies the defaults. Throws CodedError "EINVAL" for an invalid limit. */
export function clientLimits(given: Partial<ClientLimits>): ClientLimits {
  for (const [name, value] of Object.entries(given)) {
    const isValid = name === "retriesMax" ? Number.isSafeInteger(value) && value >= 0 : value > 0;
    if (isValid) continue;
    const expected = name === "retriesMax" ? "an integer of 0 or more" : "above 0";
    throw new CodedError("EINVAL", `Invalid store client limit ${name}: ${value}, expected ${expected}`);
  }
  return { ...DEFAULTS, ...given };
}
