import { Counter, Gauge, type Registry } from "prom-client";

/** Results of the health probes. */
export class HealthMetrics {
  readonly #successes: Counter;
  readonly #failures: Counter;
  readonly #lastResults: Gauge<"type" | "name">;
  readonly #results: Counter<"type" | "name" | "status">;

  constructor(registry: Registry) {
    const registers = [registry];
    this.#successes = new Counter({
      name: "etcd_server_health_success",
      help: "Answers of /health that said true.",
      registers,
    });
    this.#failures = new Counter({
      name: "etcd_server_health_failures",
      help: "Answers of /health that said false.",
      registers,
    });
    this.#lastResults = new Gauge({
      name: "etcd_server_healthcheck",
      help: "Whether a check of /livez or /readyz passed the last time.",
      labelNames: ["type", "name"],
      registers,
    });
    this.#results = new Counter({
      name: "etcd_server_healthchecks_total",
      help: "Checks of /livez and /readyz, by result.",
      labelNames: ["type", "name", "status"],
      registers,
    });
  }

  /** Counts a /health response. */
  countHealthResponse(isHealthy: boolean): void {
    (isHealthy ? this.#successes : this.#failures).inc();
  }

  /** `type` is "livez" or "readyz". */
  countCheck(check: { readonly type: string; readonly name: string }, hasPassed: boolean): void {
    this.#lastResults.set(check, hasPassed ? 1 : 0);
    this.#results.inc({ ...check, status: hasPassed ? "success" : "error" });
  }
}
