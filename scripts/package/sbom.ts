import { readFileSync } from "node:fs";
import path from "node:path";

interface Component {
  readonly type: "application" | "library";
  readonly name: string;
  readonly version: string;
  readonly purl: string;
  readonly cpe?: string;
  readonly licenses?: readonly [{ readonly expression: string }];
}

/**
 * A CycloneDX document that lists the npm packages in `folders`. Scanners cannot see into a bundle, and the lock file
 * lists more than a bundle contains. The document has no timestamp or serial number, so that builds are reproducible.
 * https://cyclonedx.org/docs/1.5/json/
 */
export function sbomOf(
  { name, version }: { readonly name: string; readonly version: string },
  folders: readonly string[],
): string {
  const byPurl = new Map(folders.map(componentOf).map((component) => [component.purl, component]));
  const document = {
    bomFormat: "CycloneDX",
    specVersion: "1.5",
    version: 1,
    metadata: { component: { type: "application", name, version, licenses: [{ expression: "Apache-2.0" }] } },
    components: [...byPurl.keys()].sort().map((purl) => ({ "bom-ref": purl, ...byPurl.get(purl) })),
  };
  return `${JSON.stringify(document, undefined, 2)}\n`;
}

function componentOf(folder: string): Component {
  const manifest = JSON.parse(readFileSync(path.join(folder, "package.json"), "utf8"));
  const name: string = manifest.name;
  const version: string = manifest.version.replace(/^v/, "");
  const library: Component = {
    type: "library",
    name,
    version,
    purl: `pkg:npm/${name.replace("@", "%40")}@${version}`,
    ...(typeof manifest.license === "string" && { licenses: [{ expression: manifest.license }] }),
  };
  if (!name.startsWith("node-linux-")) return library;
  // Vulnerability databases know Node.js by its CPE, and not by the npm package that carries the binary.
  return {
    ...library,
    type: "application",
    name: "node",
    purl: `pkg:generic/node@${version}`,
    cpe: `cpe:2.3:a:nodejs:node.js:${version}:*:*:*:*:*:*:*`,
  };
}
