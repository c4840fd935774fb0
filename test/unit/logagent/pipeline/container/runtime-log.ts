/** What a program writes to one of its streams at one time. */
export interface ProgramWrite {
  readonly stream: "stdout" | "stderr";
  readonly text: Buffer;
  /** Milliseconds since the Unix epoch. */
  readonly atMs: number;
}

/**
 * The container runtime. `docker` and `containerd` read a stream into a fixed buffer, and flush it when a line ends,
 * the
 * buffer fills or the program exits. `conmon` (CRI-O and Podman) writes whatever each read returned.
 */
export type Runtime = "docker" | "containerd" | "conmon";

export interface RuntimeOptions {
  readonly runtime: Runtime;
  /** 16 KiB in the real runtimes. */
  readonly bufferBytes: number;
  /** Docker's `labels`, `env` and `tag`. */
  readonly attrs?: Readonly<Record<string, string>>;
}

const LF = 10;

/** The log that a runtime writes, modelled on moby's `copier.go`, containerd's `logger.go` and conmon's `ctr_logging.c`. */
export function runtimeLog(writes: readonly ProgramWrite[], options: RuntimeOptions): Buffer {
  const { runtime, bufferBytes } = options;
  const rows: Buffer[] = [];
  const open = { stdout: Buffer.alloc(0), stderr: Buffer.alloc(0) };
  const row = (stream: ProgramWrite["stream"], atMs: number, text: Buffer, isLast: boolean) =>
    rows.push(
      runtime === "docker"
        ? dockerRow(stream, atMs, text, isLast, options)
        : criRow(stream, atMs, text, isLast, runtime),
    );
  let endMs = 0;
  for (const { stream, text, atMs } of writes) {
    endMs = atMs;
    let rest = Buffer.concat([open[stream], text]);
    for (;;) {
      const newline = rest.indexOf(LF);
      const isFull = newline === -1 ? rest.length >= bufferBytes : newline > bufferBytes;
      if (newline === -1 && !isFull) break;
      const end = isFull ? bufferBytes : newline;
      row(stream, atMs, rest.subarray(0, end), !isFull);
      rest = rest.subarray(isFull ? end : end + 1);
    }
    if (runtime === "conmon" && rest.length > 0) {
      row(stream, atMs, rest, false);
      rest = Buffer.alloc(0);
    }
    open[stream] = Buffer.from(rest);
  }
  for (const stream of ["stdout", "stderr"] as const) {
    if (open[stream].length > 0) row(stream, endMs, open[stream], false);
  }
  return Buffer.concat(rows);
}

function criRow(stream: string, atMs: number, text: Buffer, isLast: boolean, runtime: Runtime): Buffer {
  const time = new Date(atMs).toISOString().replace("Z", runtime === "conmon" ? "000000+00:00" : "123456Z");
  return Buffer.concat([Buffer.from(`${time} ${stream} ${isLast ? "F" : "P"} `), text, Buffer.from("\n")]);
}

function dockerRow(
  stream: string,
  atMs: number,
  text: Buffer,
  isLast: boolean,
  { attrs }: RuntimeOptions,
): Buffer {
  // Go's RFC3339Nano drops trailing zeros.
  const time = new Date(atMs).toISOString().replace(/\.?0*Z$/, "Z");
  const line = text.toString() + (isLast ? "\n" : "");
  const log = line === "" ? "" : `"log":${escaped(line)},`;
  const labels = attrs === undefined ? "" : `"attrs":${JSON.stringify(attrs)},`;
  return Buffer.from(`{${log}"stream":"${stream}",${labels}"time":"${time}"}\n`);
}

/** Escapes as Go does: only LF and CR get short escapes, and HTML characters, U+2028 and U+2029 are escaped. */
function escaped(text: string): string {
  const unit = (char: string) => `\\u${char.charCodeAt(0).toString(16).padStart(4, "0")}`;
  const short: Readonly<Record<string, string>> = { "\n": "\\n", "\r": "\\r", '"': '\\"', "\\": "\\\\" };
  // biome-ignore lint/suspicious/noControlCharactersInRegex: they are what is escaped.
  return `"${text.replace(/[\0-\x1f"\\<>&\u2028\u2029\ufffd]/g, (char) => short[char] ?? unit(char))}"`;
}
