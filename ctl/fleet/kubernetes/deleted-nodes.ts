import { errorMessage } from "../../../base/errors.ts";
import { InvariantError } from "../../../base/invariant.ts";
import { hostKeys } from "../../../conf/fleet/keys.ts";
import { statusKeyOf } from "../key-names.ts";
import { dismissDeletedNode } from "../watermark/dismiss.ts";
import type { ControllerContext } from "./context.ts";
import type { Logins } from "./logins.ts";

/** A sweep also finds the login that was being issued when its Node was deleted, and the users in a restored backup. */
const SWEEP_EVERY_MS = { usually: 60_000, whileWaiting: 5_000 } as const;

interface Options {
  readonly prefix: string;
  readonly graceMs: number;
  readonly logins: Logins;
  /** A consistent read. Rejects if the API server can't tell. */
  readonly exists: (name: string) => Promise<boolean>;
}

/**
 * Takes deleted nodes out of the fleet:
 *
 * 1. An agent that is still online gets `graceMs` to stop, and to record whether it has shipped everything.
 * 2. Its user is deleted, so its watermark key no longer changes.
 * 3. The host is dismissed, with a possible loss for what it owes.
 * 4. Its role is deleted. Until then, the role makes the next sweep or the next controller repeat these steps.
 */
export class DeletedNodes {
  readonly #options: Options;
  readonly #context: ControllerContext;
  /** By node name. A new controller lacks these times, so it records wider gaps. */
  readonly #deletedAtMs = new Map<string, number>();
  readonly #onlineAtMs = new Map<string, number>();
  #statusesDueMs = 0;

  constructor(options: Options, context: ControllerContext) {
    this.#options = options;
    this.#context = context;
  }

  /** The pause before the next sweep. */
  get pauseMs(): number {
    return this.#deletedAtMs.size > 0 ? SWEEP_EVERY_MS.whileWaiting : SWEEP_EVERY_MS.usually;
  }

  /** `listed` are the Nodes that the watch shows. A node that fails doesn't hold up the others. */
  async sweep(listed: ReadonlySet<string>): Promise<void> {
    const { logins } = this.#options;
    const enrolled = await logins.list();
    const unlisted = enrolled.difference(listed);
    keepOnly(this.#onlineAtMs, enrolled);
    keepOnly(this.#deletedAtMs, unlisted);
    let failure: Error | undefined;
    for (const name of unlisted) {
      try {
        await logins.remove(
          name,
          () => this.#isDue(name),
          () => this.#dismiss(name),
        );
      } catch (error) {
        if (error instanceof InvariantError) throw error;
        failure ??= new Error(`node ${name}: ${errorMessage(error)}`, { cause: error });
      }
    }
    await this.#pollStatuses(enrolled);
    if (failure !== undefined) throw failure;
  }

  async #isDue(name: string): Promise<boolean> {
    const { exists, graceMs } = this.#options;
    const { client, clock } = this.#context;
    // The watch may lag behind a new Node.
    if (await exists(name)) {
      this.#deletedAtMs.delete(name);
      return false;
    }
    const deletedAtMs = this.#deletedAtMs.get(name) ?? clock.wallMs();
    this.#deletedAtMs.set(name, deletedAtMs);
    if (!(await this.#pollStatus(name))) return true;
    if (clock.wallMs() - deletedAtMs < graceMs) return false;
    // Without authentication, the agent needs no login to undo its dismissal.
    return (await client.auth.status(this.#context)).enabled;
  }

  async #dismiss(name: string): Promise<void> {
    const { clock, log } = this.#context;
    const owed = await dismissDeletedNode({ ...this.#context, prefix: this.#options.prefix }, name, {
      deletedAtMs: this.#deletedAtMs.get(name) ?? clock.wallMs(),
      onlineAtMs: this.#onlineAtMs.get(name) ?? 0,
    });
    this.#deletedAtMs.delete(name);
    if (owed.length > 0)
      log.warn(
        { agentId: name, topics: owed.map(({ topic }) => topic) },
        "a deleted node may have had lines left",
      );
  }

  async #pollStatuses(names: ReadonlySet<string>): Promise<void> {
    const nowMs = this.#context.clock.monotonicMs();
    if (nowMs < this.#statusesDueMs) return;
    this.#statusesDueMs = nowMs + SWEEP_EVERY_MS.usually;
    for (const name of names) await this.#pollStatus(name);
  }

  /** Returns whether the agent is online. */
  async #pollStatus(name: string): Promise<boolean> {
    const { client, clock, signal } = this.#context;
    const key = statusKeyOf(hostKeys(this.#options.prefix, name).list);
    const isOnline = (await client.range(key, { keysOnly: true, signal })).kvs.length > 0;
    if (isOnline) this.#onlineAtMs.set(name, clock.wallMs());
    return isOnline;
  }
}

function keepOnly(times: Map<string, number>, names: ReadonlySet<string>): void {
  for (const name of times.keys()) if (!names.has(name)) times.delete(name);
}
