/** The capabilities that decide a check, by their names for setpriv(1), with their bits (capabilities(7)). */
export const CAPABILITY_BITS = { dac_override: 1, dac_read_search: 2, net_bind_service: 10 } as const;

export type Capability = keyof typeof CAPABILITY_BITS;

/** What the kernel goes by when it grants or refuses. */
export interface Account {
  readonly uid: number;
  readonly gid: number;
  /** Sorted, and `gid` is among them. */
  readonly groups: readonly number[];
  readonly capabilities: readonly Capability[];
}

/** An agent that runs. */
export interface AgentProcess {
  readonly pid: number;
  /** The pid that it knows itself by. */
  readonly ownPid: number;
  readonly account: Account;
  readonly isStopped: boolean;
  /** The soft limit. */
  readonly descriptorsMax: number | undefined;
  /** Undefined: the doctor may not look. So it is with `variables`. */
  readonly descriptors: number | undefined;
  readonly variables: Readonly<Record<string, string>> | undefined;
  /** Their inodes. */
  readonly sockets: readonly number[];
}

/** A service of systemd, with its drop-ins and defaults. */
export interface Unit {
  readonly name: string;
  /** ActiveState and SubState: "active (running)". */
  readonly state: string;
  readonly isEnabled: boolean;
  readonly mainPid: number | undefined;
  /** When its main process started, by CLOCK_MONOTONIC. */
  readonly startedMonotonicMs: number | undefined;
  /** The `--config` of its ExecStart=. */
  readonly configFile: string | undefined;
  readonly user: string;
  readonly group: string | undefined;
  readonly moreGroups: readonly string[];
  readonly ambientCapabilities: readonly Capability[];
  readonly boundingCapabilities: readonly Capability[];
  /** The hard limit: Node raises the soft one to it. */
  readonly descriptorsMax: number | undefined;
  readonly variables: Readonly<Record<string, string>>;
  readonly variableFiles: readonly { readonly path: string; readonly isOptional: boolean }[];
  readonly sandbox: Sandbox;
}

/** What a unit does to the file system (systemd.exec(5)). */
export interface Sandbox {
  readonly privateTmp: boolean;
  readonly protectHome: string;
  /** The folders that ProtectHome= is about. */
  readonly homes: readonly string[];
  readonly protectSystem: string;
  readonly inaccessible: readonly string[];
  readonly writable: readonly string[];
  /** Those of StateDirectory=. systemd makes them, and gives them to the user. */
  readonly stateFolders: readonly string[];
  /** Paths that BindPaths= and BindReadOnlyPaths= bring in. */
  readonly bound: readonly string[];
}

/** The agent that is examined: whose rights, limits and variables count. It is plain data, and goes to the examiner as JSON. */
export interface Subject {
  readonly configFile: string;
  readonly origin: "process" | "unit" | "option" | "package" | "caller";
  /** The user's name, or its number if it has none. */
  readonly user: string;
  readonly account: Account;
  readonly groupNames: readonly string[];
  readonly running: AgentProcess | undefined;
  /** A process holds the data folder, and cannot be seen: it is in another container, or of another user. */
  readonly isUnseen: boolean;
  /** Only if it is this agent's. */
  readonly unit: Unit | undefined;
  readonly descriptorsMax: number | undefined;
  /** Passwords may be among them. */
  readonly variables: Readonly<Record<string, string>>;
  /** Where they come from: "/etc/logagent/logagent.env", "process 812". */
  readonly variablesFrom: string;
  /** The examiner has the agent's rights. Otherwise nothing can be said of files and ports. */
  readonly hasRights: boolean;
  /** The examiner sees the mounts that the running agent sees. Otherwise the unit's settings stand in for them. */
  readonly hasMounts: boolean;
  /** Those of the programs in the printed commands that this machine has. */
  readonly programs: readonly string[];
}

/** Whose limits these are, for a sentence. */
export function holderOf({ running, unit }: Pick<Subject, "running" | "unit">): string {
  if (running !== undefined) return `process ${running.pid}`;
  return unit === undefined ? "this shell" : unit.name;
}

export function isInside(path: string, folder: string): boolean {
  return path === folder || path.startsWith(folder.endsWith("/") ? folder : `${folder}/`);
}
