export const ARCHES = ["x64", "arm64"] as const;
export type Arch = (typeof ARCHES)[number];

export const FORMATS = ["deb", "rpm", "tar"] as const;
export type Format = (typeof FORMATS)[number];

/** The directory of each command's main.ts. */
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
    summary: "Centrally configured log shipper for Kafka",
    description: [
      "Ships log files, the systemd journal and syslog messages to Kafka.",
      "It reads its config from logstore or etcd, and applies changes immediately.",
      "The package includes its own Node.js runtime.",
    ],
  },
  logstore: {
    commands: ["logstore", "logctl"],
    summary: "etcd-compatible config store for logagent",
    description: [
      "Stores the config of a logagent fleet, on one host or in a Raft cluster.",
      "Includes logctl, the command-line tool for managing the store and the fleet.",
      "The package includes its own Node.js runtime.",
    ],
  },
};
