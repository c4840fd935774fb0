import { printableLines } from "../base/printable.ts";
import { redactLoginFlags, redactUrls } from "../base/redact.ts";
import type { Io } from "./cli/io.ts";

/**
 * Escapes control characters in all text that a command prints, so text from the store or an agent cannot control the terminal. Data
 * stays exact: bytes (keys and values), and all of stdout while `isData` returns true.
 */
export function escapedIo(io: Io, isData: () => boolean): Io {
  const escaping: Pick<Io, "out" | "err"> = {
    out: (chunk) => io.out(typeof chunk === "string" && !isData() ? printableLines(chunk) : chunk),
    err: (text) => io.err(escapedMessage(text)),
  };
  // A spread would call the getter `input`, which opens stdin.
  return Object.assign(Object.create(io), escaping);
}

/** Text for stderr. A progress bar begins with a carriage return, which stays. */
export function escapedMessage(text: string): string {
  return redactLoginFlags(redactUrls(text)).replace(
    /^(\r?)(.*)$/s,
    (_, start, rest) => start + printableLines(rest),
  );
}
