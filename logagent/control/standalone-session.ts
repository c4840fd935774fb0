import type { Condition } from "../../conf/diagnostics/problems.ts";
import type { Sender } from "../inputs/task.ts";
import { LocalConfig } from "./config/local-config.ts";
import { configDeps, type SessionDeps } from "./session-deps.ts";

/** The counterpart of `Session` for an agent without a store. It has no lease, status key or queries. */
export class StandaloneSession {
  readonly ip: string;
  readonly config: LocalConfig;
  readonly conditions: readonly Condition[] = [];
  /** Only a store can tell whether another agent has the same identity. */
  readonly isAlone = false;
  readonly hasConflict = false;
  readonly #closing = new AbortController();
  #running: Promise<void> | undefined;

  constructor(sender: Sender, deps: SessionDeps) {
    this.ip = sender.ip;
    this.config = new LocalConfig({ ...configDeps(sender, deps), source: deps.config });
  }

  /** Rejects as {@link LocalConfig.run} does. */
  run(): Promise<void> {
    this.#running = this.config.run(this.#closing.signal);
    return this.#running;
  }

  /** Tasks keep running. */
  async close(): Promise<void> {
    this.#closing.abort(new Error("the session is closing"));
    await Promise.allSettled([this.#running]);
    await this.config.close();
  }
}
