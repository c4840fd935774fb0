import { Metadata } from "@grpc/grpc-js";
import type { Connection } from "./connection.ts";
import { type Failure, failureOf, isTokenOutdated } from "./failure.ts";
import { METHODS } from "./method.ts";

/** A user of the store and the password, or a token that somebody else has fetched. */
export type Credentials = Login | { readonly token: string };

interface Login {
  readonly user: string;
  readonly password: string;
  /** A store without users is an error. Otherwise calls go without a token there, and may count as those of the certificate. */
  readonly needsUsers?: boolean;
}

/** The token as one try has got it. */
export interface Token {
  /** Empty where the store asks for none. */
  readonly text: string;
  /** It was fetched for this try. */
  readonly isFresh: boolean;
}

const NO_TOKEN = "";
export const NOT_ENABLED = "etcdserver: authentication is not enabled";

/** The token that the store gives for a name and a password (rpc.proto Authenticate), fetched when first needed. */
export class AuthToken {
  readonly #credentials: Credentials;
  #token: string | undefined;

  constructor(credentials: Credentials) {
    this.#credentials = credentials;
  }

  /** Rejects with a gRPC ServiceError. */
  async get(options: {
    readonly connection: Connection;
    readonly timeoutMs: number;
    readonly signal: AbortSignal;
  }): Promise<Token> {
    if ("token" in this.#credentials) return { text: this.#credentials.token, isFresh: false };
    const isFresh = this.#token === undefined;
    this.#token ??= await this.#fetch(this.#credentials, options);
    return { text: this.#token, isFresh };
  }

  /** A try with `token` has failed. Forgets the token if another one may help, and returns whether that is so. */
  forget(token: Token, failure: Failure): boolean {
    if ("token" in this.#credentials) return false;
    // etcd does not refuse a token from another history. It waits for the Raft index in that token, and answers nothing.
    const mayBeForeign = failure.transient && !failure.answered;
    // The store may have got users since it said that it has none.
    const mayBeNeeded = token.text === NO_TOKEN && failure.code === "Rejected";
    if ((mayBeForeign || mayBeNeeded) && this.#token === token.text) this.#token = undefined;
    if (failure.code !== "Unauthenticated") return false;
    // A fresh token that is refused is no reason to fetch another one, unless users or roles have changed again.
    if (token.isFresh && !isTokenOutdated(failure.detail)) return false;
    // Another call may have replaced it already.
    if (this.#token === token.text) this.#token = undefined;
    return true;
  }

  async #fetch(
    { user, password, needsUsers = false }: Login,
    options: {
      readonly connection: Connection;
      readonly timeoutMs: number;
      readonly signal: AbortSignal;
    },
  ): Promise<string> {
    const call = { ...options, metadata: new Metadata() };
    try {
      return (await options.connection.unary(METHODS.authenticate, { name: user, password }, call)).token;
    } catch (error) {
      // A store that nobody has to sign in to serves everybody, as etcd's client sees it.
      if (!needsUsers && failureOf(error).detail === NOT_ENABLED) return NO_TOKEN;
      throw error;
    }
  }
}

/** The headers of a call: the token, where the client signs in. */
export function callMetadata(token: Token | undefined): Metadata {
  const metadata = new Metadata();
  if (token !== undefined && token.text !== NO_TOKEN) metadata.set("token", token.text);
  return metadata;
}
