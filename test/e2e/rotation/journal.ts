/** The writer's final record of exactly which bytes went to which file. */
export interface WriterManifest {
  readonly logs: readonly LogManifest[];
}

export interface LogManifest {
  readonly name: string;
  /** The successive contents at the log's path. Together they cover the log's whole stream. */
  readonly contents: readonly WrittenContent[];
}

/** Bytes [from, to) of the log's stream, written to one file after its creation or a truncation. */
export interface WrittenContent {
  readonly ino: string;
  readonly birthtimeNs: string;
  readonly from: number;
  readonly to: number;
}
