import { release } from "node:os";

const [major = 0, minor = 0] = release().split(".").map(Number);

/** Whether inotify reports the open of `O_TRUNC` before its truncation. */
export const opensBeforeTruncating = major > 6 || (major === 6 && minor >= 5);
