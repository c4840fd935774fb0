import { inOwnFolder } from "../own-folder.ts";
import { Race } from "./race.ts";

export interface RaceOutcome {
  readonly violation: unknown;
  /** What happened, a line each. */
  readonly history: readonly string[];
  readonly lines: number;
}

/** Runs the race of a seed, one at a time in a process. The violation is in the answer. */
export function runRace(seed: number): Promise<RaceOutcome> {
  return inOwnFolder(async (folder) => {
    const race = new Race(seed, folder);
    const failure = await race.run().catch((error: unknown) => error);
    await race.close();
    const history = race.history.map((line) => line.replaceAll(`${folder}/`, ""));
    return { violation: race.reader.violation ?? failure, history, lines: race.reader.lines };
  });
}
