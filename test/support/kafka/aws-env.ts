import path from "node:path";

/** Variables that hide this machine's AWS settings and metadata service from a child. Its AWS files are in `folder`. */
export function withoutAwsSettings(folder: string): Record<string, string | undefined> {
  const inherited = Object.keys(process.env).filter((name) => name.startsWith("AWS_"));
  return {
    ...Object.fromEntries(inherited.map((name) => [name, undefined])),
    AWS_EC2_METADATA_DISABLED: "true",
    AWS_CONFIG_FILE: path.join(folder, "config"),
    AWS_SHARED_CREDENTIALS_FILE: path.join(folder, "credentials"),
  };
}
