import type { AskContext } from "../../../ctl/fleet/queries/ask-hosts.ts";
import { awaitWatermark } from "../../../ctl/fleet/watermark/await-watermark.ts";
import { ClientError } from "../../../store/client/client-error.ts";
import type { HostLedger } from "../fleet/ledgers.ts";
import type { Refresh } from "./cells.ts";

const ROUND = { hostsMax: 100, everyMs: 10_000 } as const;
/** Each denial is a Raft log entry, so a user who may not ask a host rarely tries. */
const ASK_AGAIN_MS = { responded: 60_000, failed: 600_000 } as const;
/** The hosts of one round write their keys within this time after their responses. */
const KEY_WRITE_MS = 1_000;

/** Asks the hosts that are behind, which makes them store the watermark of each topic. It never asks a host that keeps up. */
export class Refresher {
  readonly refreshes = new Map<string, Refresh>();
  /** Monotonic, by agent ID. */
  readonly #dueAtMs = new Map<string, number>();
  #roundDueAtMs = 0;

  /** Rate-limited, so it can be called often. Store errors are swallowed, and a later call retries. */
  async maintain(context: AskContext, ledgers: readonly HostLedger[]): Promise<void> {
    const { clock, signal } = context;
    const behind = ledgers.filter(({ progress }) => progress === "behind").map(({ host }) => host);
    this.#keepOnly(new Set(behind.map(({ agent }) => agent)));
    const dueAtMs = ({ agent }: HostLedger["host"]) => this.#dueAtMs.get(agent) ?? 0;
    const due = behind.filter((host) => dueAtMs(host) <= clock.monotonicMs());
    if (due.length === 0 || clock.monotonicMs() < this.#roundDueAtMs) return;
    this.#roundDueAtMs = clock.monotonicMs() + ROUND.everyMs;
    const hosts = due.sort((a, b) => dueAtMs(a) - dueAtMs(b)).slice(0, ROUND.hostsMax);
    const askedAtMs = clock.wallMs();
    try {
      const range = { sinceMs: askedAtMs, untilMs: askedAtMs };
      const results = await awaitWatermark(context, {
        range,
        waitMs: 0,
        waitsFor: [],
        readHosts: async () => hosts,
      });
      await clock.sleep(KEY_WRITE_MS, { signal });
      for (const { agent, verdict, topic, cause } of results) {
        const outcome = verdict === "unknown" ? "failed" : "responded";
        this.#dueAtMs.set(agent, clock.monotonicMs() + ASK_AGAIN_MS[outcome]);
        if (outcome === "responded") this.refreshes.set(agent, { askedAtMs, topic, cause });
      }
    } catch (error) {
      if (!(error instanceof ClientError) && !signal.aborted) throw error;
    }
  }

  #keepOnly(agents: ReadonlySet<string>): void {
    for (const agent of this.#dueAtMs.keys()) {
      if (agents.has(agent)) continue;
      this.#dueAtMs.delete(agent);
      this.refreshes.delete(agent);
    }
  }
}
