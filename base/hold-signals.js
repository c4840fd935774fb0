/**
 * Call this before a command's code is loaded. From then on, SIGHUP doesn't kill a daemon, and a SIGTERM waits for the daemon's
 * own listener. The kernel would drop it if the process is PID 1 of a container.
 * @param {string} command
 * @param {readonly string[]} args
 * @returns {void}
 */
export function holdSignals(command, args) {
  if (command !== "logstore" && !(command === "logagent" && args[0] === "run")) return;
  let isHeld = false;
  const hold = () => {
    if (isHeld) process.exit(1);
    isHeld = true;
  };
  /** @param {string | symbol} event */
  const handOver = (event) => {
    if (event !== "SIGTERM") return;
    process.off("newListener", handOver);
    // The new listener is added after this call.
    process.nextTick(() => {
      process.off("SIGTERM", hold);
      if (isHeld) process.emit("SIGTERM", "SIGTERM");
    });
  };
  process.on("SIGHUP", () => undefined);
  process.on("SIGTERM", hold);
  process.on("newListener", handOver);
}
