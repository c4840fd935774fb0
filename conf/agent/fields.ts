// Field types that several sections of the agent config share.
import { z } from "zod";

/** A file, folder or glob in the agent's config. */
export const ownPath = z
  .string()
  .min(1, "a path")
  .refine((value) => !/^~(\/|$)/.test(value), "a path without ~, which is not expanded")
  .refine((value) => !value.includes("\0"), "a path without NUL characters");

/** `host:port`, with an IPv6 address in brackets. */
const HOST_PORT = /^(\[[0-9a-fA-F:.]+\]|[^\s:/[\]]+):(\d{1,5})$/;
export const hostPort = z.string().refine(isHostPort, "host:port, with a port of 0 to 65535");

export const tlsFiles = {
  ca: ownPath
    .optional()
    .describe("CA bundle (PEM file) for verifying the server certificate. Defaults to the system's CAs."),
  cert: ownPath.optional().describe("Client certificate (PEM file) for mutual TLS."),
  key: ownPath.optional().describe("Private key (PEM file) of `cert`."),
};

export function isHostPort(value: string): boolean {
  const match = HOST_PORT.exec(value);
  return match !== null && Number(match[2]) <= 65_535;
}
