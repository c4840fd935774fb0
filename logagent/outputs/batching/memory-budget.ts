import { invariant } from "../../../base/invariant.ts";

/** One topic's usage. Only {@link MemoryBudget} changes it. */
export interface ByteAccount {
  readonly heldBytes: number;
  /** The part of `heldBytes` that is queued for failing partitions. */
  readonly stuckBytes: () => number;
}

interface Account extends ByteAccount {
  heldBytes: number;
}

interface Waiter {
  readonly account: Account;
  readonly bytes: number;
  readonly isPaused: () => boolean;
  readonly grant: () => void;
  readonly fail: (reason: unknown) => void;
}

/**
 * A topic that already holds memory may hold at most this fraction of the free memory. One busy topic thus gets a fifth
 * of the limit. If topics stall one after another, each takes a smaller share, so room always remains.
 */
const SHARE_OF_FREE = 1 / 4;

/**
 * A weighted semaphore that bounds the in-flight bytes of all topics, so that a stalled topic can't starve the others.
 * Waiters within their share are served in FIFO order. A request larger than the whole limit is admitted alone.
 */
export class MemoryBudget {
  #limitBytes: number;
  #heldBytes = 0;
  readonly #waiters = new Set<Waiter>();

  constructor(limitBytes: number) {
    invariant(limitBytes > 0, `byte limit ${limitBytes} is above zero`);
    this.#limitBytes = limitBytes;
  }

  get limitBytes(): number {
    return this.#limitBytes;
  }

  /** Lowering the limit does not reclaim bytes that are already held. */
  resize(limitBytes: number): void {
    invariant(limitBytes > 0, `byte limit ${limitBytes} is above zero`);
    this.#limitBytes = limitBytes;
    this.wake();
  }

  get heldBytes(): number {
    return this.#heldBytes;
  }

  get waiting(): number {
    return this.#waiters.size;
  }

  newAccount(stuckBytes: () => number = () => 0): ByteAccount {
    return { heldBytes: 0, stuckBytes };
  }

  /** Acquires `bytes` without waiting, or returns false. Never overtakes a waiter. */
  tryAcquire(account: ByteAccount, bytes: number, isPaused: () => boolean): boolean {
    if (this.#waiters.size > 0 || isPaused() || !this.#isWithinShare(account, bytes)) return false;
    if (this.#heldBytes > 0 && this.#heldBytes + bytes > this.#limitBytes) return false;
    (account as Account).heldBytes += bytes;
    this.#heldBytes += bytes;
    return true;
  }

  /**
   * Resolves once `bytes` are acquired. If the signal aborts, it rejects and acquires nothing. It keeps waiting while
   * `isPaused()` is true; call {@link wake} when that changes.
   */
  acquire(
    account: ByteAccount,
    bytes: number,
    options: { readonly signal: AbortSignal; readonly isPaused: () => boolean },
  ): Promise<void> {
    const { signal, isPaused } = options;
    if (signal.aborted) return Promise.reject(signal.reason);
    return new Promise((resolve, reject) => {
      const onAbort = () => {
        this.#waiters.delete(waiter);
        reject(signal.reason);
        this.wake();
      };
      const grant = () => {
        signal.removeEventListener("abort", onAbort);
        resolve();
      };
      const fail = (reason: unknown) => {
        signal.removeEventListener("abort", onAbort);
        reject(reason);
      };
      const waiter: Waiter = { account: account as Account, bytes, isPaused, grant, fail };
      signal.addEventListener("abort", onAbort, { once: true });
      this.#waiters.add(waiter);
      this.wake();
    });
  }

  /** Moves acquired bytes to the topic that will release them. */
  transfer(bytes: number, { from, to }: { readonly from: ByteAccount; readonly to: ByteAccount }): void {
    (from as Account).heldBytes -= bytes;
    (to as Account).heldBytes += bytes;
  }

  release(account: ByteAccount, bytes: number): void {
    (account as Account).heldBytes -= bytes;
    this.#heldBytes -= bytes;
    invariant(
      account.heldBytes >= 0 && this.#heldBytes >= 0,
      `no more bytes are released (${bytes}) than were reserved`,
    );
    this.wake();
  }

  /** Grants every waiter that can proceed. One that is blocked by the total limit, not its share, blocks those after it. */
  wake(): void {
    const full = new Set<Account>();
    for (const waiter of this.#waiters) {
      const { account, bytes } = waiter;
      if (waiter.isPaused() || full.has(account)) continue;
      if (!this.#isWithinShare(account, bytes)) {
        full.add(account);
        continue;
      }
      if (this.#heldBytes > 0 && this.#heldBytes + bytes > this.#limitBytes) return;
      this.#waiters.delete(waiter);
      account.heldBytes += bytes;
      this.#heldBytes += bytes;
      waiter.grant();
    }
  }

  /** Rejects all waiters with `reason`. */
  fail(reason: unknown): void {
    for (const waiter of this.#waiters) waiter.fail(reason);
    this.#waiters.clear();
  }

  #isWithinShare(account: ByteAccount, bytes: number): boolean {
    if (account.heldBytes === 0) return true;
    const shareBytes = (this.#limitBytes - this.#heldBytes) * SHARE_OF_FREE;
    const overBytes = account.heldBytes + bytes - shareBytes;
    if (overBytes <= 0) return true;
    // Stuck partitions may hold the whole share. The others then get up to one extra share, or one delivery at a time.
    const stuckBytes = account.stuckBytes();
    return overBytes <= stuckBytes && (overBytes <= shareBytes || stuckBytes === account.heldBytes);
  }
}
