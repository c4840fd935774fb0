import assert from "node:assert/strict";

export interface Sample {
  readonly name: string;
  readonly labels: Readonly<Record<string, string>>;
  /** The name and labels, as exposed. */
  readonly series: string;
  readonly value: number;
}

/** A parsed /metrics response. */
export class Scrape {
  readonly text: string;
  /** "counter", "gauge" or "histogram", by metric name. */
  readonly types: ReadonlyMap<string, string>;
  readonly samples: readonly Sample[];

  constructor(text: string) {
    this.text = text;
    this.types = new Map(
      [...text.matchAll(/^# TYPE (\S+) (\S+)$/gm)].map(([, name = "", type = ""]) => [name, type]),
    );
    this.samples = [...text.matchAll(/^((\w+)(?:\{(.*)\})?) (\S+)$/gm)].map(
      ([, series = "", name = "", labels = "", value]) => ({
        name,
        labels: Object.fromEntries(
          [...labels.matchAll(/(\w+)="([^"]*)"/g)].map(([, label, of]) => [label, of]),
        ),
        series,
        value: Number(value?.replace(/Inf$/, "Infinity")),
      }),
    );
  }

  static async of({ endpoint }: { readonly endpoint: string }): Promise<Scrape> {
    const response = await fetch(`${endpoint}/metrics`);
    assert.equal(response.status, 200);
    return new Scrape(await response.text());
  }

  /** The samples with this name and at least these labels. */
  select(name: string, labels: Sample["labels"] = {}): Sample[] {
    return this.samples.filter(
      (sample) =>
        sample.name === name &&
        Object.entries(labels).every(([label, value]) => sample.labels[label] === value),
    );
  }

  /** The sum of {@link select}. Throws if there is no sample. */
  sum(name: string, labels: Sample["labels"] = {}): number {
    const samples = this.select(name, labels);
    assert.notEqual(samples.length, 0, `no sample of ${name} has ${JSON.stringify(labels)}`);
    return samples.reduce((sum, { value }) => sum + value, 0);
  }

  /** The properties that queries depend on: type, label names and buckets. */
  shapeOf(metric: string) {
    const type = this.types.get(metric);
    const samples = this.select(type === "histogram" ? `${metric}_bucket` : metric);
    return {
      metric,
      type,
      labels: [...new Set(samples.flatMap(({ labels }) => Object.keys(labels)))].sort(),
      buckets: [...new Set(samples.flatMap(({ labels }) => labels.le ?? []))],
    };
  }
}
