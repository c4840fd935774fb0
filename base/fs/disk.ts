/**
 * File system access for everything that promises durability, such as the WAL. Tests substitute a disk that drops
 * unsynced data, tears writes, fills up or fails.
 */
export interface Disk {
  /** Throws Node's errors (ENOENT, EACCES, …). */
  open(path: string, options: OpenOptions): Promise<DiskFile>;
  /** The sorted names in a folder. Throws ENOENT if it does not exist. */
  list(folder: string): Promise<readonly string[]>;
  /** Like `mkdir -p`, with mode 0700. */
  makeFolder(folder: string): Promise<void>;
  rename(from: string, to: string): Promise<void>;
  remove(path: string): Promise<void>;
  /** fsyncs a folder, which makes creations, renames and removals in it durable. */
  syncFolder(folder: string): Promise<void>;
}

export interface OpenOptions {
  readonly create: boolean;
  /** Works on a file system that an error has made read-only. */
  readonly isReadOnly?: boolean;
  /** Fail with ELOOP if the path is a symlink. */
  readonly noFollow?: boolean;
}

/** An open file. Positions and lengths are in bytes. Calls must not overlap unless documented otherwise. */
export interface DiskFile {
  size(): Promise<number>;
  /** Fills `target` from `position` and returns the bytes read. A short read means end of file. */
  read(target: Uint8Array, position: number): Promise<number>;
  /** Writes the buffers consecutively at `position`. Don't modify them until the promise settles. */
  write(buffers: readonly Uint8Array[], position: number): Promise<void>;
  /** One synchronous write, which blocks if the disk is busy. Returns the bytes written. */
  writeNow?(bytes: Uint8Array, position: number): number;
  truncate(length: number): Promise<void>;
  /** The next sync makes the time durable too. Absent on a disk that keeps no times. */
  setMtime?(mtimeMs: number): Promise<void>;
  /** fdatasync. After an error the state on disk is unknown, so the caller must exit, not retry ("fsyncgate"). */
  sync(): Promise<void>;
  /** Idempotent. */
  close(): Promise<void>;
}

/** A disk whose files other processes may lock, rename or remove. */
export interface SharedDisk extends Disk {
  open(path: string, options: OpenOptions): Promise<SharedFile>;
}

export interface SharedFile extends DiskFile {
  /** False if the file was removed, renamed or replaced, so that its path no longer leads to it. */
  isAtItsPath(): Promise<boolean>;
  /** Takes an exclusive flock, if available, until the file is closed. False if the lock is already taken. */
  claim(): Promise<boolean>;
}
