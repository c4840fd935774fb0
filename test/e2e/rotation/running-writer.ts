import { existsSync, readFileSync } from "node:fs";
import path from "node:path";
import { type RunningProcess, startProcess, temporaryFolder } from "../../support/process.ts";
import type { WriterManifest } from "./written-log.ts";

/** Share of the bytes that goes to the smaller log. */
const SMALL_LOG_SHARE = 0.01;

export interface Writer extends AsyncDisposable {
  readonly pid: number;
  readonly reopened: string;
  finish(): Promise<WriterManifest>;
}

/** Starts `writer.ts`, which writes `app.log` and `audit.log` in the folder `logs`. */
export async function startWriter(logs: string, bytesPerSecond: number): Promise<Writer> {
  const folder = temporaryFolder("writer");
  const [manifest, reopened] = [path.join(folder, "manifest.json"), path.join(folder, "reopened")];
  const small = Math.round(bytesPerSecond * SMALL_LOG_SHARE);
  const args = [path.join(import.meta.dirname, "writer.ts"), "--folder", logs];
  args.push("--manifest", manifest, "--reopened", reopened);
  args.push("--log", `app=${bytesPerSecond - small}`, "--log", `audit=${small}`);
  const process_: RunningProcess = await startProcess(process.execPath, args, { readyLine: "writing" });
  return {
    pid: process_.pid,
    reopened,
    finish: async () => {
      await process_.stop();
      if (!existsSync(manifest)) throw new Error(`The writer ended without a manifest: ${process_.output()}`);
      return JSON.parse(readFileSync(manifest, "utf8")) as WriterManifest;
    },
    [Symbol.asyncDispose]: async () => void (await process_.kill()),
  };
}
