import type { SharedInput } from "./cli/input.ts";
import type { Io } from "./cli/io.ts";
import { UsageError } from "./errors.ts";

/** Where a question goes, and where its answer comes from. */
interface Dialogue {
  readonly io: Io;
  readonly input: SharedInput;
  readonly promptsOnStderr: boolean;
}

/** Asks for a line that does not show on the screen. Blanks around it are not part of it. */
export async function askPassword({ io, input, promptsOnStderr }: Dialogue, prompt: string): Promise<string> {
  const say = promptsOnStderr ? io.err : io.out;
  // Before the prompt: somebody may answer at once.
  using _hidden = io.hideTyping?.();
  say(prompt);
  try {
    return (await input.line()).trim();
  } finally {
    say("\n");
  }
}

/** A user's new password: asked for twice, or else the first word of the input. Throws UsageError. */
export async function newPassword(
  dialogue: Dialogue,
  { user, interactive }: { readonly user: string; readonly interactive: boolean },
): Promise<string> {
  if (!interactive) {
    const [word = "", ...more] = (await dialogue.input.line()).trim().split(/\s+/);
    if (more.length > 0) dialogue.io.err("Warning: the password ends at its first blank, as with etcdctl\n");
    return word;
  }
  const password = await askPassword(dialogue, `Password of ${user}: `);
  if (password === "") throw new UsageError("empty password");
  const again = await askPassword(dialogue, `Type password of ${user} again for confirmation: `);
  if (again !== password) throw new UsageError("given passwords are different");
  return password;
}
