import { registerHooks } from "node:module";

/** Taken in by `--import`: names each module that the process loads. */
registerHooks({
  load: (url, context, next) => {
    process.stdout.write(`module ${url}\n`);
    return next(url, context);
  },
});
