import { CodedError } from "../../base/errors.ts";

/** Limits of the store's client. Times are in milliseconds. */
export interface ClientLimits {
  /** To reach one endpoint after its DNS lookup: TCP, TLS, HTTP/2. */
  readonly dialTimeoutMs: number;
  /** One endpoint is dialled alone for so long. Then the others are dialled too, and the first that connects is used. */
  readonly dialAloneMs: number;
  /** For one endpoint to answer a request; then another endpoint is asked, where asking again is safe. */
  readonly tryTimeoutMs: number;
  /** For a call with all its tries and waits, not counting the first DNS lookup of each endpoint. */
  readonly callTimeoutMs: number;
  /** Tries of one call after the first. */
  readonly retriesMax: number;
  /** Waits between rounds over the endpoints: full jitter below a ceiling that doubles from the first to the second. */
  readonly backoffBaseMs: number;
  readonly backoffMaxMs: number;
  /** A connection that was silent for so long is asked whether it lives (HTTP/2 ping), while a request or a watch is open. etcd refuses less than 5 s. */
  readonly keepAliveTimeMs: number;
  /** How long it has for the answer, before it is given up. */
  readonly keepAliveTimeoutMs: number;
}

/** The one place of their defaults. Not a schema: programs set them, no person does, and a short command would load zod for it. */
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

/** The limits with their defaults. Throws CodedError "EINVAL" for one that makes no sense. */
export function clientLimits(given: Partial<ClientLimits>): ClientLimits {
  for (const [name, value] of Object.entries(given)) {
    const isValid = name === "retriesMax" ? Number.isSafeInteger(value) && value >= 0 : value > 0;
    if (isValid) continue;
    const expected = name === "retriesMax" ? "a whole number from 0" : "above 0";
    throw new CodedError(
      "EINVAL",
      `Cannot use limit ${name} of the store's client: ${value}, expected ${expected}`,
    );
  }
  return { ...DEFAULTS, ...given };
}
