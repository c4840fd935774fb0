import { execFile } from "node:child_process";
import { readFile, writeFile } from "node:fs/promises";
import path from "node:path";
import { promisify } from "node:util";
import { gzip } from "node:zlib";
import { ensurePackers } from "./dependencies.ts";
import type { PackageFile } from "./package-file.ts";
import { fileNameOf, folderNameOf, type Target } from "./target.ts";

const BLOCK_BYTES = 512;
/** The sizes of the ustar header fields `name` and `prefix`. */
const NAME_BYTES_MAX = 100;
const PREFIX_BYTES_MAX = 155;
const COMPRESSED_BYTES_MAX = 256 * 1024 * 1024;

/**
 * Writes tarballs. Compressing Node takes nearly all the time, so it is compressed once per architecture, as a separate
 * stream that the tarballs share. xz and gzip both decompress concatenated streams as one.
 */
export class TarballWriter {
  readonly #streams = new Map<string, Promise<Buffer>>();

  /** The package's /usr is at the top level of the tarball, so that it can be copied to /usr/local. */
  async write(
    target: Target,
    { files, out }: { readonly files: readonly PackageFile[]; readonly out: string },
  ) {
    console.error(`${fileNameOf(target)} …`);
    const compress = target.isFast ? gzipFast : xz;
    const streams: Buffer[] = [];
    let pending: Buffer[] = [];
    for (const { path: name, content, mode } of withFolders(
      [...files, await installer(target)],
      folderNameOf(target),
    )) {
      const bytes = await bytesOf(content);
      pending.push(header({ name, mode, bytes: bytes?.length, timeSeconds: target.timeSeconds }));
      if (bytes === undefined) continue;
      if (name.endsWith("/node")) {
        const key = `${target.arch} ${target.isFast}`;
        const stream = this.#streams.get(key) ?? compress(bytes);
        this.#streams.set(key, stream);
        streams.push(await compress(Buffer.concat(pending)), await stream);
        pending = [];
      } else pending.push(bytes);
      pending.push(Buffer.alloc(-bytes.length & (BLOCK_BYTES - 1)));
    }
    streams.push(await compress(Buffer.concat([...pending, Buffer.alloc(2 * BLOCK_BYTES)])));
    await writeFile(out, streams);
  }
}

/** The install script. It shares the maintainer scripts' functions for creating the user and restarting the unit. */
async function installer({ name }: Target): Promise<PackageFile> {
  const read = (file: string) => readFile(path.join(import.meta.dirname, file), "utf8");
  const shared = `name=${name}\n${await read("scripts/common.sh")}`;
  const content = (await read("install.sh")).replace("@SHARED@", () => shared);
  return { path: "/install", content, mode: 0o755 };
}

/** The files under their archive paths, sorted, each after its parent folders. */
function withFolders(files: readonly PackageFile[], top: string): PackageFile[] {
  const all = new Map<string, PackageFile>();
  for (const file of files) {
    const name = path.join(top, file.path.replace(/^\/usr\//, ""));
    // The config is only a template here. It has no secrets, and its group does not exist yet.
    all.set(name, { ...file, path: name, ...(file.kind === "config" && { mode: 0o644 }) });
    for (let folder = path.dirname(name); folder !== "." && !all.has(folder); folder = path.dirname(folder))
      all.set(folder, { path: folder, mode: 0o755 });
  }
  return [...all.values()].sort((a, b) => (a.path < b.path ? -1 : 1));
}

async function bytesOf(content: PackageFile["content"]): Promise<Buffer | undefined> {
  if (typeof content === "string") return Buffer.from(content);
  return content === undefined || Buffer.isBuffer(content) ? content : readFile(content.file);
}

/** A POSIX ustar header. `bytes` is undefined for a folder. */
function header(entry: {
  name: string;
  mode: number;
  bytes: number | undefined;
  timeSeconds: number;
}): Buffer {
  const { prefix, name } = splitPath(entry.bytes === undefined ? `${entry.name}/` : entry.name);
  const block = Buffer.alloc(BLOCK_BYTES);
  const octal = (value: number, at: number, digits: number) =>
    block.write(value.toString(8).padStart(digits, "0"), at);
  block.write(name, 0);
  octal(entry.mode, 100, 7);
  octal(0, 108, 7);
  octal(0, 116, 7);
  octal(entry.bytes ?? 0, 124, 11);
  octal(entry.timeSeconds, 136, 11);
  block.write(`        ${entry.bytes === undefined ? "5" : "0"}`, 148);
  block.write("ustar\u000000root", 257);
  block.write("root", 297);
  block.write(prefix, 345);
  octal(
    block.reduce((sum, byte) => sum + byte, 0),
    148,
    7,
  );
  return block;
}

/** ustar stores a long path as `prefix` and `name`, split at a slash. Throws if no split fits both fields. */
function splitPath(fullPath: string): { readonly prefix: string; readonly name: string } {
  const parts = fullPath.split("/");
  for (let at = 0; at < parts.length; at += 1) {
    const [prefix, name] = [parts.slice(0, at).join("/"), parts.slice(at).join("/")];
    const fits = Buffer.byteLength(prefix) <= PREFIX_BYTES_MAX && Buffer.byteLength(name) <= NAME_BYTES_MAX;
    if (fits && name !== "") return { prefix, name };
  }
  throw new Error(
    `Cannot pack ${fullPath}: the path is too long for a ustar header (${PREFIX_BYTES_MAX} bytes, a slash, then ${NAME_BYTES_MAX} bytes). Shorten it.`,
  );
}

function gzipFast(bytes: Buffer): Promise<Buffer> {
  return promisify(gzip)(bytes, { level: 1 });
}

async function xz(bytes: Buffer): Promise<Buffer> {
  const { xz } = await ensurePackers();
  const running = promisify(execFile)(xz, ["--stdout"], {
    encoding: "buffer",
    maxBuffer: COMPRESSED_BYTES_MAX,
  });
  running.child.stdin?.end(bytes);
  return (await running).stdout;
}
