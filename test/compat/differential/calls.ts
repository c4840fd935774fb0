import { GRPC_CODE } from "../../../store/proto/errors.ts";
import type { AuthenticateResponse, ResponseHeader } from "../../../store/proto/gen/rpc.ts";
import { comparable } from "./allowances.ts";
import type { CallResult } from "./connection.ts";
import { assertSame } from "./difference.ts";
import type { Explained } from "./explained.ts";
import { encodeRequest, type Method } from "./methods.ts";
import type { Caller, Revisions } from "./operations.ts";
import type { Both, Stores } from "./stores.ts";
import { count, type Tally } from "./tally.ts";

export type Tokens = Both<string | undefined>;

export const LARGE_VALUE_BYTES = 10_000;
const NO_TOKENS: Tokens = [undefined, undefined];
const NEVER_ISSUED: Tokens = ["unknown.1", "unknown.1"];

/** The request fields that are needed to track auth state and history. */
interface KnownFields {
  readonly name?: string;
  readonly password?: string;
  readonly options?: { readonly noPassword?: boolean };
  readonly revision?: number;
  readonly value?: Buffer;
}

/** Sends each call to both stores and compares the results. Tracks revisions, passwords and tokens as a client would. */
export class Calls implements Revisions {
  readonly stores: Stores;
  readonly tally: Tally;
  revision = 1;
  compactRevision = -1;
  /** Revision of the last put of a large value. */
  largeValueRevision = 0;
  isAuthEnabled = false;
  /** Duration of the slowest operation so far. */
  slowestMs = 0;
  readonly #passwords = new Map<string, string>();
  readonly #withoutPassword = new Set<string>();
  readonly #tokens = new Map<string, Tokens>();
  #staleTokens = NEVER_ISSUED;

  constructor(stores: Stores, tally: Tally) {
    this.stores = stores;
    this.tally = tally;
  }

  readonly note = (name: Explained): void => count(this.tally.explained, name);

  /** Throws Difference on a mismatch. An error that both stores return is a normal result. */
  async call<Message>(as: Caller, method: Method, request: object): Promise<Both<CallResult<Message>>> {
    const results = await this.send(as, method, [encodeRequest(method, request)], request);
    if (results[0].code === GRPC_CODE.ok) this.#learn(method, request, results);
    return results as Both<CallResult<Message>>;
  }

  async send(
    as: Caller,
    method: Method,
    requests: readonly Buffer[],
    request?: object,
  ): Promise<Both<CallResult>> {
    const results = await this.uncompared(as, method, [requests, requests]);
    const skewSeconds = 2 + Math.ceil(this.slowestMs / 1000);
    const both = comparable(results, {
      method,
      request,
      skewSeconds,
      hasExtendedLeases: this.stores.hasExtendedLeases,
      note: this.note,
    });
    assertSame(method, both);
    const { code, text, messages } = both[0];
    if (code === GRPC_CODE.ok) count(this.tally.answered, method);
    else count(this.tally.errors, text.replace(/\d+ vs\./, "N vs."));
    for (const { header } of messages as { header?: ResponseHeader }[])
      this.revision = Math.max(this.revision, header?.revision ?? 0);
    return results;
  }

  async uncompared(as: Caller, method: Method, requests: Both<readonly Buffer[]>): Promise<Both<CallResult>> {
    const tokens = await this.tokensOf(as);
    const [etcd, ours] = this.stores.connections;
    return Promise.all([
      etcd.call(method, requests[0], tokens[0]),
      ours.call(method, requests[1], tokens[1]),
    ]);
  }

  /** Authenticates the caller first, if that is required and its password is known. */
  async tokensOf(as: Caller): Promise<Tokens> {
    if (as === "stale") return this.#staleTokens;
    const password = this.#passwords.get(as);
    if (this.isAuthEnabled && password !== undefined && !this.#tokens.has(as))
      await this.call("nobody", "Authenticate", { name: as, password });
    return this.#tokens.get(as) ?? NO_TOKENS;
  }

  /** Whether a token survives a kill depends on how much of its log a store replays. */
  forgetTokens(): void {
    this.#tokens.clear();
    this.#staleTokens = NEVER_ISSUED;
  }

  #learn(method: Method, request: KnownFields, results: Both<CallResult>): void {
    const { name = "", password = "" } = request;
    switch (method) {
      case "Put":
        if ((request.value?.length ?? 0) > LARGE_VALUE_BYTES) this.largeValueRevision = this.revision;
        break;
      case "Compact":
        this.compactRevision = request.revision ?? 0;
        break;
      case "AuthEnable":
        this.isAuthEnabled = true;
        break;
      case "AuthDisable":
        if (this.isAuthEnabled) for (const user of this.#tokens.keys()) this.#signOut(user);
        this.isAuthEnabled = false;
        break;
      case "Authenticate": {
        const tokenOf = ({ messages }: CallResult) => (messages[0] as AuthenticateResponse).token;
        if (!this.#tokens.has(name)) this.#tokens.set(name, [tokenOf(results[0]), tokenOf(results[1])]);
        break;
      }
      case "UserAdd":
        if (request.options?.noPassword) this.#withoutPassword.add(name);
        else this.#passwords.set(name, password);
        break;
      case "UserChangePassword":
      case "UserDelete":
        this.#signOut(name);
        this.#passwords.delete(name);
        if (method === "UserDelete") this.#withoutPassword.delete(name);
        else if (password !== "" && !this.#withoutPassword.has(name)) this.#passwords.set(name, password);
        break;
      default:
    }
  }

  #signOut(name: string): void {
    this.#staleTokens = this.#tokens.get(name) ?? this.#staleTokens;
    this.#tokens.delete(name);
  }
}
