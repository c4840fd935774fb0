import { readFileSync } from "node:fs";
import { resolve } from "node:path";
import { unlessSystemError } from "../errors.ts";

/** What sets the local time zone, as tzset(3) describes. */
export interface ZoneSetting {
  /** `TZ` without its leading colon: a file name or a POSIX rule. */
  readonly name: string;
  /** Undefined if the name is not that of a readable file. */
  readonly file: Buffer | undefined;
}

export function readZoneSetting({ TZ, TZDIR }: NodeJS.ProcessEnv = process.env): ZoneSetting {
  const name = TZ?.replace(/^:/, "") ?? "/etc/localtime";
  return { name, file: unlessSystemError(() => readFileSync(resolve(TZDIR || "/usr/share/zoneinfo", name))) };
}
