import type { Disk } from "../../../base/fs/disk.ts";
import type { Random } from "../../../base/random.ts";
import type { Sender, TailDeps } from "../../runtime/types.ts";
import type { MessageDeps } from "../shared/types.ts";
import type { SyslogTls } from "./listeners/handshakes.ts";

/** What the syslog sources of an agent share. */
export interface SyslogDeps extends Omit<MessageDeps, keyof Sender>, Pick<TailDeps, "checkpoints"> {
  /** It holds a folder for each address. */
  readonly folder: string;
  readonly disk: Disk;
  readonly random: Random;
  readonly tls: SyslogTls;
  /** What the process may open. */
  readonly descriptors: number;
}

export interface StopOptions {
  readonly drain: boolean;
  readonly signal: AbortSignal;
}
