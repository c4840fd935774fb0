import type { AgentLife, ModelEntry } from "./agent-life.ts";
import { Lives, type LivesOptions } from "./lives.ts";
import type { ModelSink } from "./model-sink.ts";

/** Agents that ship at least once. Their checkpoints are all that they know. */
export class PlainLives extends Lives {
  readonly #options: LivesOptions & { readonly sink: ModelSink };

  constructor(options: LivesOptions & { readonly sink: ModelSink }) {
    super(options);
    this.#options = options;
  }

  protected async begin(): Promise<AgentLife> {
    const life = await this.watchedLife(this.#options);
    this.remembers([...life.checkpoints.all()]);
    return life;
  }

  protected async addEntry(life: AgentLife, entry: ModelEntry): Promise<void> {
    if (life.source === undefined) this.sourceBegins(life);
    life.addEntry(entry);
  }
}
