import { spawn } from "node:child_process";
import { errorCode } from "../../base/errors.ts";

/** The exit code to propagate, and Go's error message for the failure. */
export interface CommandFailure {
  readonly exitCode: number;
  readonly message: string;
}

/** etcdctl's exit code when a signal kills the command. */
const SIGNALED = 255;
const SIGNAL_DESCRIPTIONS: Readonly<Partial<Record<NodeJS.Signals, string>>> = {
  SIGHUP: "hangup",
  SIGINT: "interrupt",
  SIGQUIT: "quit",
  SIGABRT: "aborted",
  SIGKILL: "killed",
  SIGSEGV: "segmentation fault",
  SIGPIPE: "broken pipe",
  SIGALRM: "alarm clock",
  SIGTERM: "terminated",
};
const ERRNO_DESCRIPTIONS: Readonly<Record<string, string>> = {
  ENOENT: "no such file or directory",
  EACCES: "permission denied",
};

/**
 * Runs a command with inherited stdout and stderr, and no stdin. If `stop` aborts, sends SIGTERM and keeps waiting.
 * Resolves with undefined on success.
 */
export function runCommand(
  [command = "", ...args]: readonly string[],
  { env, stop }: { readonly env: NodeJS.ProcessEnv; readonly stop: AbortSignal },
): Promise<CommandFailure | undefined> {
  if (command === "") return Promise.resolve({ exitCode: 1, message: "exec: no command" });
  const child = spawn(command, args, { env, stdio: ["ignore", "inherit", "inherit"] });
  const terminate = () => child.kill("SIGTERM");
  stop.addEventListener("abort", terminate, { once: true });
  return new Promise<CommandFailure | undefined>((resolve) => {
    child.once("error", (error) => resolve({ exitCode: 1, message: startProblem(command, error) }));
    child.once("exit", (code, signal) => {
      if (signal !== null)
        resolve({ exitCode: SIGNALED, message: `signal: ${SIGNAL_DESCRIPTIONS[signal] ?? signal}` });
      else resolve(code === 0 ? undefined : { exitCode: code ?? 1, message: `exit status ${code}` });
    });
  }).finally(() => stop.removeEventListener("abort", terminate));
}

function startProblem(command: string, error: Error): string {
  const description = ERRNO_DESCRIPTIONS[errorCode(error) ?? ""];
  if (description !== undefined && !command.includes("/"))
    return `exec: ${JSON.stringify(command)}: executable file not found in $PATH`;
  return `fork/exec ${command}: ${description ?? error.message}`;
}
