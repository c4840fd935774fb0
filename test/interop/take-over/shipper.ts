// What the scenarios in run.ts need to know about a shipper.

/** How the application writes its log. */
export type Format = "plain" | "multiline" | "CRLF" | "Latin-1" | "UTF-16 with a BOM" | "CRI";

export interface Settings {
  readonly glob: string;
  /** An empty directory for the shipper's state. */
  readonly state: string;
  readonly brokers: readonly string[];
  readonly topic: string;
  readonly format: Format;
  /** Skip what the files without a saved position have at the start. */
  readonly startsAtEnd: boolean;
}

export interface LogFile {
  readonly ino: number;
  readonly content: Buffer;
  /** Whether it is at the log's path. */
  readonly isLive: boolean;
  /** Whether a newer file of the log has its inode number. */
  readonly isInodeReused: boolean;
}

/** One way to configure a shipper. */
export interface Shipper {
  /** As `logagent import` and `logagent take-over` name it. */
  readonly name: "filebeat" | "fluent-bit" | "vector";
  readonly title: string;
  readonly program: string;
  readonly configName: string;
  /** The formats to test besides "plain". */
  readonly formats: readonly Format[];
  /** The load. The shipper must keep up with it. */
  readonly linesPerSecond: number;
  /** Its state may not tell which archive has the file, so lines may be repeated. See docs/reference/migration.md. */
  readonly isAmbiguousInArchives?: true;
  /** A warning of `take-over` that its state cannot avoid. */
  readonly warning?: RegExp;
  /** It skips what a file has at its start, even without `startsAtEnd`. */
  readonly alwaysStartsAtEnd?: true;
  /** It applies an old offset to a new file with the same inode, and so loses lines by itself. */
  readonly needsUniqueInodes?: true;
  /** It drops a file's position at a rotation, even if Kafka lacks lines of that file. */
  readonly forgetsRotatedFiles?: true;
  /** With this format, it may crash after SIGTERM. */
  readonly crashesAtStopWith?: Format;
  /** Matches its output if it has dropped lines at the stop. */
  readonly dropped?: RegExp;
  config(settings: Settings): string;
  args(configFile: string): readonly string[];
  /** The consumer, as written for the shipper's records. It returns the text that was read from the log. */
  consume(value: string, logPath: string): string;
  /** The argument of `take-over`. */
  stateIn(folder: string): string;
  /** The saved offset, read without the code under test. */
  offsetOf(state: string, file: LogFile): number | undefined;
  /** Copies the state of the running shipper, if it saves offsets before Kafka has acknowledged the lines. */
  backUp?(state: string, to: string): void;
  /** Throws until the state has the form that this configuration is meant to test. */
  assertState?(state: string): void;
}
