import { registerHooks } from "node:module";

/** Loaded with `--import`. Prints each module that the process loads. */
registerHooks({
  load: (url, context, next) => {
    process.stdout.write(`module ${url}\n`);
    return next(url, context);
  },
});
