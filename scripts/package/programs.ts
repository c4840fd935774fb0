export const ARCHES = ["x64", "arm64"] as const;
export type Arch = (typeof ARCHES)[number];

export const FORMATS = ["deb", "rpm", "tar"] as const;
export type Format = (typeof FORMATS)[number];

/** The folder of each command's main.ts. */
export const SOURCES = { logagent: "logagent", logstore: "store", logctl: "ctl" } as const;
export type CommandName = keyof typeof SOURCES;

export const PROGRAM_NAMES = ["logagent", "logstore"] as const;
/** The name of a package, its systemd unit and its user. */
export type ProgramName = (typeof PROGRAM_NAMES)[number];

export interface Program {
  readonly commands: readonly CommandName[];
  readonly summary: string;
  /** Lines of at most 79 characters. */
  readonly description: readonly string[];
}

export const PROGRAMS: Readonly<Record<ProgramName, Program>> = {
  logagent: {
    commands: ["logagent"],
    summary: "Agent that ships logs to Kafka, as a central store says",
    description: [
      "The agent follows log files and delivers each line to Kafka at least once.",
      "It reads what to ship from logstore or etcd, and applies a change at once.",
      "The package has its own runtime.",
    ],
  },
  logstore: {
    commands: ["logstore", "logctl"],
    summary: "Store for the config of logagent, with the API of etcd",
    description: [
      "The store keeps what each agent ships, on one machine or in a Raft cluster.",
      "Its command line, logctl, changes the config and shows the fleet.",
      "The package has its own runtime.",
    ],
  },
};
