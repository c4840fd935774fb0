import process from "node:process";
import { after } from "node:test";
import { isMainThread } from "node:worker_threads";

/**
 * Imported into the process of each test file. A file that is done and does not end holds up the whole run, and nothing would
 * say which one: here it fails, and tells what it has left open.
 */
const END_LIMIT_MS = 30_000;

const limitEnd = (): void => {
  setTimeout(() => {
    const open = [...new Set(process.getActiveResourcesInfo())].join(", ");
    process.stderr.write(`${process.argv[1]} is done, and does not end: it has left open ${open}\n`);
    process.exit(1);
  }, END_LIMIT_MS).unref();
};
// Threads that a test starts take this import over.
if (isMainThread) after(limitEnd);
