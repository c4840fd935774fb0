// The first step of the npm scripts that need Linux. It runs before anything is installed, with the system's Node.
import process from "node:process";
import { systemName } from "../../base/launch.js";

if (process.platform !== "linux") {
  process.stderr.write(
    `The demos and tests need Linux, but this is ${systemName()}. Run them in the dev container (.devcontainer/), or in a Linux virtual machine.\n`,
  );
  process.exitCode = 1;
}
