import type { Content } from "./content.ts";

/** A file as the world knows it. Its number and its times are the world's: the agent is shown them in place of the kernel's. */
export interface Inode {
  readonly realIno: bigint;
  ino: bigint;
  birthNs: bigint;
  /** Its number before a copy-up. */
  formerIno?: bigint;
  /** It has left a path of the entry, and was renamed to one again. */
  wasMovedBack?: boolean;
  /** It has had two names. */
  wasLinked?: boolean;
  mtimeNs: bigint;
  ctimeNs: bigint;
  content: Content;
  readonly paths: Set<string>;
  /** Of the program that writes it; undefined: closed. */
  writerFd: number | undefined;
  /** Of the agent. */
  agentFds: number;
  /** A frozen agent holds it, so its number is not free. */
  isHeldByZombie?: boolean;
  /** Bytes that the disk cannot read now. */
  bad: BadRange | undefined;
}

interface BadRange {
  readonly from: number;
  readonly to: number;
  readonly sinceMs: number;
}

/** Nobody can come to it any more, and its number is free. */
export function isGone({ paths, writerFd, agentFds, isHeldByZombie }: Inode): boolean {
  return paths.size === 0 && writerFd === undefined && agentFds === 0 && isHeldByZombie !== true;
}
