// Evaluates the bundled alert rules over real scrapes. Each scrape stands for a whole hour, so that the rules' `for` clauses can
// elapse, and the result doesn't depend on the machine's speed.
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import path from "node:path";
import { promtoolProgram } from "../../support/etcd/monitoring.ts";
import { type Sample, Scrape } from "../../support/etcd/scrape.ts";
import { eventually, run, temporaryFolder } from "../../support/process.ts";

const RULES_FILE = path.resolve(import.meta.dirname, "../../../deploy/prometheus/alerts.yml");
const WORDS_OF_RULES = new Set(readFileSync(RULES_FILE, "utf8").match(/\w+/g));
const UP: Sample = { name: "up", labels: {}, series: "up", value: 1 };
const PASSING_PROBLEM_MS_MAX = 5_000;

interface Target {
  readonly job: string;
  readonly instance: string;
  readonly endpoint: string;
}

export class AlertHistory {
  /** The values of each hour, in promtool's notation, with one sample per minute. */
  readonly #series = new Map<string, string[]>();
  /** The hour in which each process was first scraped. */
  readonly #startHours = new Map<string, number>();
  /** promtool's time starts at 0, which is no valid watermark. So the first hour stays empty but for `up`. */
  #hours = 1;

  async scrapeHour(targets: readonly Target[]): Promise<void> {
    for (const { job, instance, endpoint } of targets) {
      const { samples } = await steadyScrape(endpoint);
      for (const sample of [UP, ...samples.filter(({ name }) => WORDS_OF_RULES.has(name))]) {
        const labels = Object.entries({ ...sample.labels, job, instance });
        const series = `${sample.name}{${labels.map(([name, value]) => `${name}="${value}"`)}}`;
        const hours = this.#series.get(series) ?? (sample === UP ? ["1x59"] : []);
        hours[this.#hours] = this.#valuesOfHour(sample, instance);
        this.#series.set(series, hours);
      }
    }
    this.#hours += 1;
  }

  /** Fails unless exactly these alerts have fired at any time so far. */
  async assertFired(expected: readonly { alert: string; instance: string }[]): Promise<void> {
    const input = Array.from(this.#series, ([series, hours]) => ({
      series,
      values: Array.from({ length: this.#hours }, (_, hour) => hours[hour] ?? "stale _x59").join(" "),
    }));
    const query = {
      expr: `group by (alertname, instance, code, flag) (count_over_time(ALERTS{alertstate="firing"}[${this.#hours}h]))`,
      eval_time: `${this.#hours * 60 - 1}m`,
      exp_samples: expected.map(({ alert, instance }) => ({
        labels: `{alertname="${alert}",instance="${instance}"}`,
        value: 1,
      })),
    };
    const file = path.join(temporaryFolder("promtool"), "test.json");
    const tests = [{ interval: "1m", input_series: input, promql_expr_test: [query] }];
    writeFileSync(file, JSON.stringify({ rule_files: [RULES_FILE], evaluation_interval: "1m", tests }));
    const { code, stdout, stderr } = await run(await promtoolProgram(), ["test", "rules", file], {
      timeoutMs: 300_000,
    });
    assert.equal(code, 0, stdout + stderr);
  }

  /** Timestamps move to promtool's time. A watermark keeps its age. */
  #valuesOfHour({ name, value }: Sample, instance: string): string {
    if (name === "process_start_time_seconds") {
      const startHour = this.#startHours.get(`${instance} ${value}`) ?? this.#hours;
      this.#startHours.set(`${instance} ${value}`, startHour);
      return `${startHour * 3600}x59`;
    }
    if (name.endsWith("_timestamp_seconds") && value > 0)
      return `${Math.round(this.#hours * 3600 - (Date.now() / 1000 - value))}+60x59`;
    return value === Number.POSITIVE_INFINITY ? Array(60).fill("+Inf").join(" ") : `${value}x59`;
  }
}

/** A warning that passes in seconds, as when files take turns above `openFilesMax`, must not stand for an hour. One that stays does. */
function steadyScrape(endpoint: string): Promise<Scrape> {
  const withoutWarnings = async () => {
    const scrape = await Scrape.of({ endpoint });
    assert.deepEqual(scrape.select("logagent_task_problems", { severity: "warning" }), []);
    return scrape;
  };
  return eventually(withoutWarnings, { timeoutMs: PASSING_PROBLEM_MS_MAX }).catch(() =>
    Scrape.of({ endpoint }),
  );
}
