// Configs of another shipper, with the records that the real program produces. The integration tests check the imported
// config against these records, and test/interop/import checks the records against the real program.

export interface ComparedCase {
  /** Also the topic, after the value of `${PREFIX}`. */
  readonly name: string;
  readonly records: readonly unknown[];
  /** What logagent ships instead, where the report or the guide says that it differs. */
  readonly differently?: readonly unknown[];
}

export interface Comparison<Case extends ComparedCase = ComparedCase> {
  /** The argument of `logagent import`. */
  readonly shipper: string;
  readonly cases: readonly Case[];
  /** Writes the logs, and one config for all cases. Returns the config's path. */
  writeConfig(folder: string, brokers: string): string;
  /** A record's value in the form of {@link ComparedCase.records}. */
  normalized(value: string, folder: string, one: Case): unknown;
}
