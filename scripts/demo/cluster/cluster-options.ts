import { parseArgs } from "node:util";
import { errorMessage } from "../../../base/errors.ts";

export interface ClusterOptions {
  readonly size: 3 | 5;
  /** Resumes the cluster in this folder, if there is one. Undefined starts a new cluster in the default folder. */
  readonly folder: string | undefined;
  /** Passed to every logstore. */
  readonly storeFlags: readonly string[];
}

export const USAGE = `Usage: npm run cluster [-- [--members 3|5] [--folder DIR] [-- FLAG…]]
  --members 3|5   number of members (default: 3)
  --folder DIR    store the data in DIR, and resume the cluster in it if there is one
                  (default: .cluster, emptied on every start)
  -- FLAG…        logstore flags for every member, for example: -- --snapshot-count=1000
`;

export function readClusterOptions(
  argv: readonly string[],
): ClusterOptions | "help" | { readonly problem: string } {
  const at = argv.indexOf("--");
  const own = at === -1 ? argv : argv.slice(0, at);
  const storeFlags = at === -1 ? [] : argv.slice(at + 1);
  try {
    const { values } = parseArgs({
      args: [...own],
      options: {
        members: { type: "string", default: "3" },
        folder: { type: "string" },
        help: { type: "boolean", short: "h", default: false },
      },
    });
    if (values.help) return "help";
    const size = Number(values.members);
    if (size !== 3 && size !== 5) return { problem: `--members is "${values.members}", expected 3 or 5` };
    if (values.folder === "") return { problem: "--folder is empty, expected a path" };
    return { size, folder: values.folder, storeFlags };
  } catch (error) {
    return { problem: errorMessage(error) };
  }
}
