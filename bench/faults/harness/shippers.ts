import { accessSync, constants, readFileSync, writeFileSync } from "node:fs";
import { basename, join, resolve } from "node:path";
import { openClient } from "../../../test/support/harness.ts";
import { eventually, type RunningProcess, startProcess } from "../../../test/support/process.ts";
import { startRsyslog, startSyslogNg } from "../../shipping/peers.ts";

const PUT_TIMEOUT_MS = 60_000;

/** The shipper must send each line of `logs/*.log` as one record. */
export interface Job {
  /** The folder for its config. */
  readonly folder: string;
  readonly logs: string;
  /** The folder for its persistent state. */
  readonly state: string;
  readonly broker: string;
  readonly topic: string;
  readonly logFile: string;
  /** Enables the lines of the config that start with `#buffer: `. */
  readonly usesDiskBuffer: boolean;
}

export interface Shipper {
  readonly name: string;
  /** Its records are lines as JSON strings. */
  readonly quotesLines?: boolean;
  /** Called once for each job, before any shipper starts. */
  prepare?(job: Pick<Job, "logs" | "topic">): Promise<void>;
  start(job: Job): Promise<RunningProcess>;
}

export function agents({ program, store }: { readonly program: string; readonly store: string }): Shipper[] {
  const agent = (name: string, fields: object): Shipper => ({
    name,
    async prepare({ logs, topic }) {
      using client = openClient(store);
      const list = JSON.stringify([{ path: `${logs}/*.log`, topic, ...fields }]);
      const put = () =>
        client.put(`/logagent/${topic}/collect_config`, list, {
          signal: AbortSignal.timeout(PUT_TIMEOUT_MS),
        });
      await eventually(put, { timeoutMs: PUT_TIMEOUT_MS });
    },
    start(job) {
      const args = [program, "run", "--config", configFor(job, "logagent.yaml", { STORE: store })];
      return startProcess(process.execPath, args, { logFile: job.logFile });
    },
  });
  return [agent("logagent, exactly once", { delivery: "exactly-once" }), agent("logagent", {})];
}

const { FLUENT_BIT, OTELCOL, FILEBEAT, VECTOR } = process.env;

/** A peer that Debian 12 does not have takes part only if a variable names its program. */
export const PEERS: readonly Shipper[] = [
  { name: "rsyslog", start: (job) => startRsyslog(configFor(job, "rsyslog.conf"), { logFile: job.logFile }) },
  {
    name: "syslog-ng",
    start: (job) =>
      startSyslogNg(
        { config: configFor(job, "syslog-ng.conf"), folder: job.state },
        { logFile: job.logFile },
      ),
  },
  ...(FLUENT_BIT === undefined
    ? []
    : [supplied("Fluent Bit", { program: FLUENT_BIT, config: "fluent-bit.conf" })]),
  ...(OTELCOL === undefined
    ? []
    : [{ ...supplied("OTel Collector", { program: OTELCOL, config: "otelcol.yaml" }), quotesLines: true }]),
  ...(FILEBEAT === undefined
    ? []
    : [supplied("Filebeat", { program: FILEBEAT, config: "filebeat.yml", flag: "-c" })]),
  ...(VECTOR === undefined ? [] : [supplied("Vector", { program: VECTOR, config: "vector.yaml" })]),
  {
    name: "tail + kafkajs",
    start: ({ logs, broker, topic, logFile }) =>
      startProcess(process.execPath, [join(import.meta.dirname, "tail-kafkajs.ts"), logs, broker, topic], {
        logFile,
      }),
  },
];

/** Wraps a script with the `BENCH_SHIPPERS` interface, passing a glob as the file. Throws if it is not executable. */
export function fromScript(program: string): Shipper {
  accessSync(program, constants.X_OK);
  return {
    name: basename(program, ".sh"),
    start: ({ logs, broker, topic, state, logFile }) =>
      startProcess(resolve(program), [`${logs}/*.log`, broker, topic, state], { logFile }),
  };
}

function supplied(
  name: string,
  { program, config, flag = "--config" }: Readonly<{ program: string; config: string; flag?: string }>,
): Shipper {
  return {
    name,
    start: (job) => startProcess(program, [flag, configFor(job, config)], { logFile: job.logFile }),
  };
}

function configFor(job: Job, name: string, more: Readonly<Record<string, string>> = {}): string {
  const values = { LOGS: job.logs, STATE: job.state, BROKER: job.broker, TOPIC: job.topic, ...more };
  let text = readFileSync(join(import.meta.dirname, "../configs", name), "utf8");
  for (const [key, value] of Object.entries(values)) text = text.replaceAll(`\${${key}}`, () => value);
  if (job.usesDiskBuffer) text = text.replace(/(?<=^ *)#buffer: /gm, "");
  writeFileSync(join(job.folder, name), text);
  return join(job.folder, name);
}
