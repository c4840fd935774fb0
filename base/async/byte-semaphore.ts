import { invariant } from "../invariant.ts";

interface Waiter {
  readonly bytes: number;
  readonly grant: () => void;
}

/**
 * A FIFO semaphore that bounds the bytes in flight. A request larger than the limit is admitted once nothing else is
 * held, so it cannot starve.
 */
export class ByteSemaphore {
  #limitBytes: number;
  #heldBytes = 0;
  readonly #waiters: Waiter[] = [];

  constructor(limitBytes: number) {
    invariant(limitBytes > 0, `byte limit ${limitBytes} is above zero`);
    this.#limitBytes = limitBytes;
  }

  get limitBytes(): number {
    return this.#limitBytes;
  }

  /** Lowering the limit does not revoke held bytes. A limit of 0 blocks all requests until the next resize. */
  resize(limitBytes: number): void {
    invariant(limitBytes >= 0, `byte limit ${limitBytes} is not below zero`);
    this.#limitBytes = limitBytes;
    this.#wake();
  }

  get heldBytes(): number {
    return this.#heldBytes;
  }

  /** The number of queued requests. */
  get waiting(): number {
    return this.#waiters.length;
  }

  /** Acquires `bytes` without waiting. Fails if another request is queued. */
  tryAcquire(bytes: number): boolean {
    if (this.#waiters.length > 0 || !this.#fits(bytes)) return false;
    this.#heldBytes += bytes;
    return true;
  }

  /** If the signal aborts first, rejects with its reason and acquires nothing. */
  acquire(bytes: number, options: { readonly signal: AbortSignal }): Promise<void> {
    const { signal } = options;
    if (signal.aborted) return Promise.reject(signal.reason);
    if (this.tryAcquire(bytes)) return Promise.resolve();
    return new Promise((resolve, reject) => {
      const onAbort = () => {
        this.#waiters.splice(this.#waiters.indexOf(waiter), 1);
        reject(signal.reason);
        this.#wake();
      };
      const waiter: Waiter = {
        bytes,
        grant: () => {
          signal.removeEventListener("abort", onAbort);
          resolve();
        },
      };
      signal.addEventListener("abort", onAbort, { once: true });
      this.#waiters.push(waiter);
    });
  }

  release(bytes: number): void {
    this.#heldBytes -= bytes;
    invariant(this.#heldBytes >= 0, `released ${bytes} bytes more than were held`);
    this.#wake();
  }

  #fits(bytes: number): boolean {
    if (this.#heldBytes === 0) return this.#limitBytes > 0;
    return this.#heldBytes + bytes <= this.#limitBytes;
  }

  #wake(): void {
    for (
      let first = this.#waiters[0];
      first !== undefined && this.#fits(first.bytes);
      first = this.#waiters[0]
    ) {
      this.#waiters.shift();
      this.#heldBytes += first.bytes;
      first.grant();
    }
  }
}
