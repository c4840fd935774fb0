import { readFileSync } from "node:fs";

/** USER_HZ, which is the same on every Linux platform that Node supports. */
const TICKS_PER_SECOND = 100;

export interface Usage {
  /** User and system time of all threads, plus that of terminated children. */
  readonly cpuSeconds: number;
  readonly residentMb: number;
  /** Heaps, stacks and buffers, in RAM or swapped out. Unlike the RSS, it doesn't fall when the kernel reclaims code pages. */
  readonly anonymousMb: number;
  readonly peakMb: number;
}

/** Reads a running process's resource usage from /proc. */
export function usageOf(pid: number): Usage {
  const stat = readFileSync(`/proc/${pid}/stat`, "latin1");
  const ticks = stat
    .slice(stat.lastIndexOf(")") + 2)
    .split(" ")
    .slice(11, 15);
  const status = readFileSync(`/proc/${pid}/status`, "latin1");
  const megabytes = (field: string) =>
    (Number(new RegExp(`${field}:\\s+(\\d+)`).exec(status)?.[1]) * 1024) / 1e6;
  return {
    cpuSeconds: ticks.reduce((sum, one) => sum + Number(one), 0) / TICKS_PER_SECOND,
    residentMb: megabytes("VmRSS"),
    anonymousMb: megabytes("RssAnon") + megabytes("VmSwap"),
    peakMb: megabytes("VmHWM"),
  };
}

export function inMiB(bytes: number): number {
  return Math.round(bytes / 2 ** 20);
}
