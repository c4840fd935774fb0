// Models of how programs rotate their logs. test/interop/logging-libraries runs the real ones, which rarely pause between their steps.
import type { SteppedLog } from "./stepped-log.ts";

export interface Scheme {
  /** Each gets an entry and a directory of its own. */
  readonly globs: readonly string[];
  /** `turn` is 0 at the start, when there is no file yet. */
  rotate(log: SteppedLog, turn: number): Promise<void>;
}

const KEPT = 4;
const BY_LOGROTATE = { keepsMtime: true };

export const SCHEMES: Readonly<Record<string, Scheme>> = {
  "symlink-first": {
    globs: ["current.log", "app.*.log", "*.log"],
    async rotate(log, turn) {
      log.close();
      await log.remove("current.log");
      await log.symlink(`app.${turn + 1}.log`, "current.log");
      await log.open(`app.${turn + 1}.log`);
      await log.remove(`app.${turn - KEPT}.log`);
    },
  },
  "symlink-renamed": {
    globs: ["app.log", "app-*.log"],
    async rotate(log, turn) {
      await log.open(dated(turn));
      await log.symlink(dated(turn), "next_symlink");
      await log.rename("next_symlink", "app.log");
      await log.remove(dated(turn - KEPT));
    },
  },
  "symlink-gzip": {
    globs: ["app.log", "app-*.log", "*.log"],
    async rotate(log, turn) {
      await log.open(dated(turn));
      await log.remove("app.log");
      await log.symlink(dated(turn), "app.log");
      await log.gzip(dated(turn - 1));
    },
  },
  "hard-link": {
    globs: ["app.log", "app-*.log"],
    rotate: (log, turn) =>
      log.held(async () => {
        await log.open(dated(turn));
        await log.remove("app.log");
        await log.link(dated(turn), "app.log");
      }),
  },
  "dated-folder": {
    globs: ["app.log", "*/app.log"],
    rotate: (log, turn) =>
      log.held(async () => {
        await log.mkdir(day(turn));
        await log.open(`${day(turn)}/app.log`);
        await log.remove("app.log");
        await log.symlink(`${day(turn)}/app.log`, "app.log");
      }),
  },
  create: {
    globs: ["app.log", "app.log*", "*"],
    async rotate(log) {
      await shift(log, "");
      await renameAndReopen(log, "app.log.1");
    },
  },
  "create-gzip": {
    globs: ["*.log", "app.log*"],
    async rotate(log) {
      await shift(log, ".gz");
      await renameAndReopen(log, "app.log.1");
      await log.gzip("app.log.1", BY_LOGROTATE);
    },
  },
  delaycompress: {
    globs: ["*.log", "app.log*"],
    async rotate(log) {
      await log.gzip("app.log.1", BY_LOGROTATE);
      await shift(log, ".gz");
      await renameAndReopen(log, "app.log.1");
    },
  },
  copytruncate: {
    globs: ["app.log", "app.log*"],
    async rotate(log, turn) {
      await shift(log, "");
      await copyAndTruncate(log, turn);
    },
  },
  "copytruncate-gzip": {
    globs: ["app.log", "app.log*"],
    async rotate(log, turn) {
      await shift(log, ".gz");
      await copyAndTruncate(log, turn);
      await log.gzip("app.log.1", BY_LOGROTATE);
    },
  },
  "dated-gzip": {
    globs: ["app.log", "*.log", "app*"],
    async rotate(log, turn) {
      await renameAndReopen(log, dated(turn));
      await log.gzip(dated(turn));
    },
  },
  "temporary-gzip": {
    globs: ["app.log", "*.log", "app*"],
    async rotate(log, turn) {
      const temporary = `${dated(turn)}${1e12 + turn}.tmp`;
      await renameAndReopen(log, temporary);
      await log.gzip(temporary, { to: `${dated(turn)}.gz` });
    },
  },
  "subfolder-gzip": {
    globs: ["app.log", "**/*.log*"],
    async rotate(log, turn) {
      await log.mkdir("old");
      await renameAndReopen(log, `old/${dated(turn)}`);
      await log.gzip(`old/${dated(turn)}`);
    },
  },
  "job-folders": {
    globs: ["*/out.log", "**/*.log"],
    async rotate(log, turn) {
      await log.mkdir(`job${turn}`);
      await log.open(`job${turn}/out.log`);
      await log.remove(`job${turn - KEPT}`);
    },
  },
};

async function shift(log: SteppedLog, extension: string): Promise<void> {
  await log.remove(`app.log.${KEPT}${extension}`);
  for (let nth = KEPT - 1; nth > 0; nth -= 1)
    await log.rename(`app.log.${nth}${extension}`, `app.log.${nth + 1}${extension}`);
}

async function renameAndReopen(log: SteppedLog, to: string): Promise<void> {
  await log.rename("app.log", to);
  await log.touch("app.log");
  await log.open("app.log");
}

/** A line between the two steps could be lost by any shipper. */
function copyAndTruncate(log: SteppedLog, turn: number): Promise<void> {
  if (turn === 0) return log.open("app.log");
  return log.held(async () => {
    await log.copy("app.log", "app.log.1");
    await log.truncate("app.log");
  });
}

function dated(turn: number): string {
  return `app-${day(turn)}.log`;
}

function day(turn: number): string {
  return new Date(Date.UTC(2027, 0, 1 + turn)).toISOString().slice(0, 10);
}
