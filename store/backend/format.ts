import { asBuffer } from "../../base/as-buffer.ts";
import { CodedError } from "../../base/errors.ts";
import type { Backend } from "./backend.ts";

/**
 * The version of the bucket contents (store/backend/README.md). Older versions are readable, and newer ones are
 * rejected. Version 1 is a single-member cluster without membership records.
 */
const BACKEND_FORMAT_VERSION = 2;
/** Set once a backend has had users or roles, so that a release without auth can't serve it unprotected. */
const AUTH_FORMAT_VERSION = 3;

const FORMAT_KEY = Buffer.from("formatVersion");

/**
 * Checks the format version, or writes it if there is none. Throws CodedError EFORMAT if it is too new or malformed.
 * `name` is the file name for error messages.
 */
export function checkFormatVersion(backend: Pick<Backend, "get" | "put">, name: string): void {
  const record = backend.get("meta", FORMAT_KEY);
  if (record === undefined) {
    writeFormatVersion(backend);
    return;
  }
  if (record.byteLength !== 4) {
    throw new CodedError(
      "EFORMAT",
      `Cannot open backend ${name}: its format version record has ${record.byteLength} bytes, expected 4`,
    );
  }
  const version = asBuffer(record).readUInt32BE();
  if (version > AUTH_FORMAT_VERSION) {
    throw new CodedError(
      "EFORMAT",
      `Cannot open backend ${name}: format version ${version}, expected ${AUTH_FORMAT_VERSION} or less; ` +
        "a newer version of logstore wrote it",
    );
  }
}

/** Whether the backend has version 1. Requires a prior {@link checkFormatVersion}. */
export function isLegacyFormat(backend: Pick<Backend, "get">): boolean {
  const record = backend.get("meta", FORMAT_KEY);
  return record !== undefined && asBuffer(record).readUInt32BE() < BACKEND_FORMAT_VERSION;
}

export function writeFormatVersion(backend: Pick<Backend, "put">): void {
  writeVersion(backend, BACKEND_FORMAT_VERSION);
}

/** Marks the backend so that releases without auth reject it. */
export function writeAuthFormatVersion(backend: Pick<Backend, "put">): void {
  writeVersion(backend, AUTH_FORMAT_VERSION);
}

function writeVersion(backend: Pick<Backend, "put">, version: number): void {
  const record = Buffer.alloc(4);
  record.writeUInt32BE(version);
  backend.put("meta", FORMAT_KEY, record);
}
