// Preloaded with --expose-gc. On SIGUSR2, it collects garbage and prints the bytes still in use.
let reports = 0;
process.on("SIGUSR2", () => {
  // The second collection frees the buffers that the first found unreachable.
  globalThis.gc?.();
  globalThis.gc?.();
  const { heapUsed, external } = process.memoryUsage();
  reports += 1;
  process.stderr.write(`report ${reports} holds ${heapUsed + external}\n`);
});
