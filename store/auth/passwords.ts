import { createHmac, randomBytes, timingSafeEqual } from "node:crypto";
import { createRequire } from "node:module";
import { ByteSemaphore } from "../../base/async/byte-semaphore.ts";
import { StoreError } from "../proto/errors.ts";

type Bcrypt = typeof import("@node-rs/bcrypt");

/** bcrypt looks at no more. A longer password is refused when it is set, and cut when it is checked, as in etcd. */
export const PASSWORD_BYTES_MAX = 72;
/** Hashes that are worked out at a time. Node has four threads for them, and the WAL and the backend need the other two. */
export const HASHES_AT_ONCE_MAX = 2;

/** Makes and checks bcrypt hashes off the main thread. */
export class Passwords {
  readonly #cost: number;
  readonly #threads = new ByteSemaphore(HASHES_AT_ONCE_MAX);
  /**
   * A quick digest of the password that has matched a hash. A change of roles makes a whole fleet with JWTs log in again, and
   * bcrypt would take minutes for that. An entry goes with its hash.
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

  /** Bytes that are no hash match no password. Throws the signal's reason. */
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
    // A store without users never loads the native code.
    this.#library ??= createRequire(import.meta.url)("@node-rs/bcrypt") as Bcrypt;
    await this.#threads.acquire(1, options);
    try {
      return await work(this.#library);
    } finally {
      this.#threads.release(1);
    }
  }
}
