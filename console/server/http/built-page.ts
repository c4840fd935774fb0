import { readFileSync } from "node:fs";
import { errorCode } from "../../../base/errors.ts";
import { CommandFailed } from "../../../ctl/errors.ts";
import { builtPageFile, isCurrent } from "./page-sources.js";

/** What scripts/build/build-page.js builds from console/web. */
export interface BuiltPage {
  /** A hash of the source files. */
  readonly digest: string;
  /** The source files' paths in the checkout. */
  readonly sources: readonly string[];
  /** The contents of the served files, by name. */
  readonly files: Readonly<Record<string, string>>;
}

/** Loads the page in a checkout. The bundler replaces this module with the inlined page. Throws CommandFailed. */
export function builtPage(): BuiltPage {
  const refuse = (what: string) =>
    new CommandFailed(`the console's web application ${what}. Run: npm run setup`);
  try {
    const page: BuiltPage = JSON.parse(readFileSync(builtPageFile(), "utf8"));
    if (!isCurrent(page)) throw refuse("is out of date");
    return page;
  } catch (error) {
    throw errorCode(error) === "ENOENT" ? refuse("has not been built") : error;
  }
}
