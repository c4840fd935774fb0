import { prefixEnd } from "../../store/client/key-range.ts";
import type { NamesResult, Permission } from "../../store/client/results.ts";
import type { AuthFormat, FormatOptions } from "./format.ts";

const NO_END = Buffer.from([0]);
/** The role root may do everything without a permission. */
const EVERYTHING: Permission = { type: "READWRITE", key: Buffer.alloc(0), rangeEnd: NO_END };

/** `simple` for `auth`, `user` and `role`. Keys are written as the bytes they are, also with `--hex`. */
export function simpleAuth({ out }: FormatOptions): AuthFormat {
  const list = ({ names }: NamesResult) => out(names.map((name) => `${name}\n`).join(""));
  return {
    authStatus: ({ enabled, authRevision }) =>
      out(`Authentication Status: ${enabled}\nAuthRevision: ${authRevision}\n`),
    authChanged: (_, sentence) => out(joined(sentence, "\n")),
    userGet: (name, { names }) => out(`User: ${name}\nRoles:${names.map((role) => ` ${role}`).join("")}\n`),
    userList: list,
    roleGet: (name, { permissions }) => {
      const shown = name === "root" && permissions.length === 0 ? [EVERYTHING] : permissions;
      out(`Role ${name}\nKV Read:\n`);
      for (const one of shown) if (one.type !== "WRITE") out(permissionLine(one));
      out("KV Write:\n");
      for (const one of shown) if (one.type !== "READ") out(permissionLine(one));
    },
    roleList: list,
  };
}

/** `[a, b)`, or `[a, <open ended>`. The end of a prefix may be no UTF-8. */
export function rangeText({ key, rangeEnd }: Omit<Permission, "type">): Buffer {
  return joined("[", key, ", ", rangeEnd.equals(NO_END) ? "<open ended>" : joined(rangeEnd, ")"));
}

/** Text and bytes, one after another. */
export function joined(...parts: readonly (string | Uint8Array)[]): Buffer {
  return Buffer.concat(parts.map((part) => Buffer.from(part)));
}

function permissionLine(permission: Permission): Buffer {
  const { key, rangeEnd } = permission;
  if (rangeEnd.length === 0) return joined("\t", key, "\n");
  const isPrefix = key.length > 0 && prefixEnd(key).equals(rangeEnd);
  return joined("\t", rangeText(permission), isPrefix ? joined(" (prefix ", key, ")") : "", "\n");
}
