import { execFileSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import path from "node:path";

/** PEM files of one holder. */
export interface KeyPair {
  readonly cert: string;
  readonly key: string;
}

/** An authority in `folder`, and what it signs; the holders are on 127.0.0.1. */
export class Certificates {
  readonly #folder: string;
  readonly ca: KeyPair;

  constructor(folder: string) {
    this.#folder = folder;
    this.ca = this.#paths("ca");
    const { cert, key } = this.ca;
    this.openssl(["req", "-x509", ...newKey(key), "-out", cert, "-days", "2", "-subj", "/CN=test authority"]);
  }

  /** `extensions` is in the syntax of OpenSSL's config. `args` are more options for `openssl x509`. */
  sign(
    name: string,
    {
      issuer = this.ca,
      extensions: text = "subjectAltName=IP:127.0.0.1,DNS:localhost",
      args = [] as readonly string[],
    } = {},
  ): KeyPair {
    const pair = this.#paths(name);
    const request = path.join(this.#folder, `${name}.csr`);
    const extensions = path.join(this.#folder, `${name}.ext`);
    writeFileSync(extensions, `${text}\n`);
    this.openssl(["req", ...newKey(pair.key), "-out", request, "-subj", `/CN=${name}`]);
    const authority = ["-CA", issuer.cert, "-CAkey", issuer.key, "-CAcreateserial"];
    this.openssl([
      "x509",
      "-req",
      "-in",
      request,
      ...authority,
      "-out",
      pair.cert,
      "-days",
      "2",
      "-extfile",
      extensions,
      ...args,
    ]);
    return pair;
  }

  /** Runs in the folder. */
  openssl(args: readonly string[]): void {
    execFileSync("openssl", args, { cwd: this.#folder, stdio: ["ignore", "ignore", "pipe"] });
  }

  #paths(name: string): KeyPair {
    return { cert: path.join(this.#folder, `${name}.pem`), key: path.join(this.#folder, `${name}.key`) };
  }
}

function newKey(path: string): readonly string[] {
  return ["-newkey", "rsa:2048", "-nodes", "-keyout", path];
}
