import { errorMessage } from "../base/errors.ts";
import type { TlsOptions } from "../store/client/connection.ts";
import type { GlobalOptions } from "./cli/global-options.ts";
import { UsageError } from "./errors.ts";

const FLAGS = { ca: "cacert", cert: "cert", key: "key" } as const;

/** The files that the flags name, read. Throws UsageError for one that cannot be used. */
export async function tlsOptions(
  options: GlobalOptions,
  flagPrefix: string,
): Promise<TlsOptions | (() => Promise<TlsOptions>)> {
  const { cacert, cert, key, insecureSkipTlsVerify: skipVerify } = options;
  if ((cert === "") !== (key === "")) {
    const given = `${flagPrefix}${cert === "" ? "key" : "cert"}`;
    throw new UsageError(`${flagPrefix}cert and ${flagPrefix}key go together, got only ${given}`);
  }
  const read = async () => {
    // Most stores have no TLS, and its part of Node takes a while to load.
    const { readTlsFiles, withGrpcAuthorities } = await import("../base/tls-files.ts");
    const paths = { ca: cacert || undefined, cert: cert || undefined, key: key || undefined };
    const files = await readTlsFiles(
      withGrpcAuthorities(paths),
      ({ name, path, cause }) =>
        new UsageError(`cannot read ${flagPrefix}${FLAGS[name]} ${path}: ${errorMessage(cause)}`),
    );
    return { ...files, skipVerify };
  };
  // Without files there is no wrong usage to find. The client then asks only when it dials an https endpoint.
  return cacert === "" && cert === "" ? read : read();
}
