/** A rotated file that is quiet for this long has no bytes that a look has missed. */
export const ROTATE_QUIET_MS = 2_000;
/** The same for a live file. Some programs truncate a log when its name comes round, a day or a week later. */
export const IDLE_MS = 3_600_000;
/** A rotated file that can't be read, or goes on growing, keeps its successor waiting no longer than this. */
export const ROTATE_WAIT_MAX_MS = 60_000;
/** A drained file stays open until it has not grown for this long. */
export const LINGER_MS = 60_000;
