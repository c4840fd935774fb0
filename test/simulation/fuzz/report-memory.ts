// Preloaded with --expose-gc. At SIGUSR2 it prints how many bytes the process still holds.
let reports = 0;
process.on("SIGUSR2", () => {
  // The second collection frees the buffers that the first has found.
  globalThis.gc?.();
  globalThis.gc?.();
  const { heapUsed, external } = process.memoryUsage();
  reports += 1;
  process.stderr.write(`report ${reports} holds ${heapUsed + external}\n`);
});
