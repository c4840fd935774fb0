import { hash } from "node:crypto";
import { untilAborted } from "../../../base/async/abort.ts";
import { invariant } from "../../../base/invariant.ts";
import { NAME_BYTES_MAX } from "../../auth/auth-changes.ts";
import type { AuthView } from "../../auth/types.ts";
import { StoreError } from "../../proto/errors.ts";
import { AuthenticateRequest, AuthenticateResponse } from "../../proto/gen/rpc.ts";
import { LocalCalls } from "../rpc/local-calls.ts";
import type { CallContext, ServiceTable } from "../rpc/service.ts";
import type { HttpRequest } from "../transport/http/exchange.ts";

/** Logins whose tokens are kept. Above it, the oldest is forgotten. */
export const LOGINS_MAX = 10_000;
/** Tries of one call that the store refuses because a token has ended or rights have just changed. */
const TRIES_MAX = 3;
const OUT_OF_DATE: ReadonlySet<string> = new Set(["InvalidAuthToken", "AuthOldRevision", "AuthNotEnabled"]);

/** Runs one call with the rights of a user. The call runs again if it was refused for a login that is out of date. */
export type AsUser = <Result>(call: (calls: LocalCalls) => Promise<Result>) => Promise<Result>;

export type Asker = Pick<HttpRequest, "headers" | "signal" | "peer" | "commonName">;

export interface BasicLoginsOptions {
  readonly table: ServiceTable;
  readonly auth: Pick<AuthView, "isEnabled">;
  /** The member stops. */
  readonly signal: AbortSignal;
}

interface Login {
  readonly source: string;
  readonly digest: string;
  readonly token: Promise<string>;
}

/**
 * Turns HTTP's basic authentication into v3 logins. A v2 client sends its password each time, and bcrypt is too slow for that.
 * So the token is kept, for one address and name. Another password from there drops it: guesses can't pass the login's brake.
 */
export class BasicLogins {
  readonly #options: BasicLoginsOptions;
  readonly #logins = new Map<string, Login>();

  constructor(options: BasicLoginsOptions) {
    this.#options = options;
  }

  /** Without a password, the certificate names the user. The calls throw StoreError. */
  userOf(asker: Asker): AsUser {
    const { table, auth } = this.#options;
    const { headers, signal, peer, commonName } = asker;
    const header = headers.get("authorization");
    return async (call) => {
      for (let tries = 1; ; tries += 1) {
        const login = auth.isEnabled && header !== undefined ? this.#loginOf(header, asker) : undefined;
        try {
          const metadata = new Map<string, string>();
          if (login !== undefined) metadata.set("token", await untilAborted(login.token, asker));
          // Logins may become required before the call is applied. Then the certificate must not stand in for the password.
          const name = header === undefined ? commonName : undefined;
          return await call(new LocalCalls(table, { metadata, signal, peer, commonName: name }));
        } catch (error) {
          if (!(error instanceof StoreError && OUT_OF_DATE.has(error.code)) || tries >= TRIES_MAX)
            throw error;
          if (login !== undefined) this.#forget(login);
        }
      }
    };
  }

  #loginOf(header: string, { peer }: Asker): Login {
    const text = Buffer.from(/^basic (.*)$/i.exec(header)?.[1] ?? "", "base64").toString();
    const colon = text.indexOf(":");
    if (colon < 0 || colon > NAME_BYTES_MAX) throw new StoreError("AuthFailed");
    const name = text.slice(0, colon);
    const source = `${peer.replace(/:\d+$/, "")} ${name}`;
    const digest = hash("sha256", text, "base64");
    const known = this.#logins.get(source);
    if (known?.digest === digest) return known;
    // Other requests may come to wait for this login, so it does not end with this one.
    const context = { metadata: new Map(), signal: this.#options.signal, peer };
    const login = { source, digest, token: this.#logIn({ name, password: text.slice(colon + 1) }, context) };
    login.token.catch(() => this.#forget(login));
    this.#logins.delete(source);
    const [oldest] = this.#logins.keys();
    if (oldest !== undefined && this.#logins.size >= LOGINS_MAX) this.#logins.delete(oldest);
    this.#logins.set(source, login);
    return login;
  }

  async #logIn(request: AuthenticateRequest, context: CallContext): Promise<string> {
    const handler = this.#options.table.get("/etcdserverpb.Auth/Authenticate");
    invariant(handler?.kind === "unary", "the table has the method Authenticate");
    const answer = await handler.call(AuthenticateRequest.encode(request).finish(), context);
    return AuthenticateResponse.decode(answer).token;
  }

  #forget(login: Login): void {
    if (this.#logins.get(login.source) === login) this.#logins.delete(login.source);
  }
}

/** True if the store has refused the caller, and not the request. */
export function isRefusedLogin(error: unknown): boolean {
  const codes = [
    "UserEmpty",
    "UserNotFound",
    "AuthFailed",
    "NoPasswordUser",
    "InvalidAuthToken",
    "PermissionDenied",
  ];
  return error instanceof StoreError && codes.includes(error.code);
}
