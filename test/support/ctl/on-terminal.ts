import { binOf, type RunOptions, run } from "../process.ts";

export interface TerminalResult {
  /** As a shell reports it: 128 plus the signal number if a signal ended the process. */
  readonly code: number;
  readonly output: string;
}

/** Python, because Node has no pseudo-terminals. Types each step's `keys` once its `ready` text appears. */
const PROGRAM = `
import json, os, pty, sys
turns, command = json.loads(sys.argv[1]), sys.argv[2:]
pid, screen = pty.fork()
if pid == 0:
    os.execvp(command[0], command)
output, seen = b"", 0
while True:
    try:
        chunk = os.read(screen, 4096)
    except OSError:
        break
    if not chunk:
        break
    output += chunk
    if turns and turns[0]["ready"].encode() in output[seen:]:
        os.write(screen, turns.pop(0)["keys"].encode())
        seen = len(output)
_, status = os.waitpid(pid, 0)
code = 128 + os.WTERMSIG(status) if os.WIFSIGNALED(status) else os.WEXITSTATUS(status)
print(json.dumps({"code": code, "output": output.decode()}))
`;

interface Turn {
  readonly ready: string;
  readonly keys: string;
}

/** Runs logctl on a pseudo-terminal, and types `keys` (`"\x03"` is Ctrl-C) whenever `ready` appears. */
export function logctlOnTerminal(
  args: readonly string[],
  ...turns: readonly Turn[]
): Promise<TerminalResult> {
  return onTerminal([process.execPath, binOf("logctl"), ...args], turns);
}

/** Like {@link logctlOnTerminal}, for any command. */
export async function onTerminal(
  command: readonly string[],
  turns: readonly Turn[],
  options: RunOptions = {},
): Promise<TerminalResult> {
  const { code, stdout, stderr } = await run(
    "python3",
    ["-c", PROGRAM, JSON.stringify(turns), ...command],
    options,
  );
  if (code !== 0) throw new Error(`python3 (for a pseudo-terminal) ended with ${code}: ${stderr}`);
  return JSON.parse(stdout) as TerminalResult;
}
