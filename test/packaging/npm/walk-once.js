// A preload for `npm pack`. npm lists the files of a bundled package again for each package that depends on it, which
// takes over a minute of CPU for the AWS SDK. Only the first listing adds files, so this skips the others.
import { realpathSync } from "node:fs";
import { createRequire } from "node:module";
import process from "node:process";

const script = realpathSync(process.argv[1] ?? ".");
// The lifecycle scripts inherit the preload.
if (script.endsWith("/npm-cli.js")) {
  const { prototype } = createRequire(script)("npm-packlist").Walker;
  const { start } = prototype;
  prototype.start = function () {
    if (!(this.isPackage && this.seen?.has(this.tree))) return start.call(this);
    this.emit("done", this.result);
    return this;
  };
}
