import { lstatSync, readlinkSync, statSync } from "node:fs";
import { join } from "node:path";
import type { Abortable } from "../../../base/async/abort.ts";
import { CodedError, errorCode, errorMessage, unlessSystemError } from "../../../base/errors.ts";
import type { Obstacle } from "../checks/access.ts";
import type { ErrorInfo } from "../checks/finding.ts";
import { nameOf } from "./accounts.ts";

/** The kernel's MAXSYMLINKS. */
const LINKS_MAX = 40;

/** Caches name lookups, because thousands of files share a few owners. */
const names = new Map<string, Promise<string>>();

/** Resolves a denied path as the kernel does, and returns the component at which resolution stops. */
export async function obstacleAt(refused: string, options: Abortable): Promise<Obstacle> {
  const { path, wanted } = resolveUntilDenied(refused);
  const { uid = 0, gid = 0, mode = 0 } = unlessSystemError(() => statSync(path)) ?? {};
  const named = (kind: "passwd" | "group", id: number) => {
    const name = names.get(`${kind} ${id}`) ?? nameOf(kind, id, options);
    names.set(`${kind} ${id}`, name);
    return name;
  };
  return { wanted, path, mode, owner: await named("passwd", uid), group: await named("group", gid) };
}

export function isDenial(error: unknown): boolean {
  return errorCode(error) === "EACCES" || errorCode(error) === "EPERM";
}

export function errorInfo(error: unknown): ErrorInfo {
  return {
    code: errorCode(error),
    message: errorMessage(error),
    ...(error instanceof CodedError && { option: error.option }),
  };
}

function resolveUntilDenied(path: string): Pick<Obstacle, "path" | "wanted"> {
  let at = "/";
  let rest = path.split("/");
  for (let links = 0; rest.length > 0 && links <= LINKS_MAX;) {
    const [name = "", ...others] = rest;
    const next = join(at, name);
    const stats = unlessSystemError(() => lstatSync(next));
    if (stats === undefined) break;
    const target = stats.isSymbolicLink() ? readlinkSync(next) : undefined;
    if (target === undefined) [at, rest] = [next, others];
    else
      [at, rest, links] = [target.startsWith("/") ? "/" : at, [...target.split("/"), ...others], links + 1];
  }
  return { path: at, wanted: join(at, ...rest) };
}
