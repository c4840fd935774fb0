import { createHmac, randomBytes, timingSafeEqual } from "node:crypto";
import { createRequire } from "node:module";
import { ByteSemaphore } from "../../base/async/byte-semaphore.ts";
import { StoreError } from "../proto/errors.ts";

type Bcrypt = typeof import("@node-rs/bcrypt");

/** bcrypt's input limit. As in etcd, a longer password is rejected when set and truncated when verified. */
const PASSWORD_BYTES_MAX = 72;
/** libuv's pool has four threads, and the WAL and the backend need the other two. */
const CONCURRENT_HASHES_MAX = 2;

/** Computes and verifies bcrypt hashes off the main thread. */
export class Passwords {
  readonly #cost: number;
  readonly #threads = new ByteSemaphore(CONCURRENT_HASHES_MAX);
  /**
   * Caches an HMAC of the password that matched each hash. A role change makes every agent with a JWT log in again,
   * which would take minutes with bcrypt.
   */
  readonly #matched = new WeakMap<Buffer, Buffer>();
  #digestKey: Buffer | undefined;
  #library: Bcrypt | undefined;

  constructor(cost: number) {
    this.#cost = cost;
  }

  /** Throws StoreError PasswordTooLong, and the signal's reason. */
  async hash(password: string, options: { readonly signal: AbortSignal }): Promise<Buffer> {
    if (Buffer.byteLength(password) > PASSWORD_BYTES_MAX) throw new StoreError("PasswordTooLong");
    return Buffer.from(await this.#inThread((bcrypt) => bcrypt.hash(password, this.#cost), options));
  }

  /** A malformed hash matches no password. Throws the signal's reason. */
  async matches(password: string, hash: Buffer, options: { readonly signal: AbortSignal }): Promise<boolean> {
    const bytes = Buffer.from(password).subarray(0, PASSWORD_BYTES_MAX);
    this.#digestKey ??= randomBytes(32);
    const digest = createHmac("sha256", this.#digestKey).update(bytes).digest();
    const known = this.#matched.get(hash);
    if (known !== undefined && timingSafeEqual(known, digest)) return true;
    const isMatch = await this.#inThread((bcrypt) => bcrypt.verify(bytes, hash.toString()), options);
    if (isMatch) this.#matched.set(hash, digest);
    return isMatch;
  }

  async #inThread<T>(
    work: (bcrypt: Bcrypt) => Promise<T>,
    options: { readonly signal: AbortSignal },
  ): Promise<T> {
    // Loaded lazily, so a store without users never loads the native module.
    this.#library ??= createRequire(import.meta.url)("@node-rs/bcrypt") as Bcrypt;
    await this.#threads.acquire(1, options);
    try {
      return await work(this.#library);
    } finally {
      this.#threads.release(1);
    }
  }
}
