import { execFileSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import path from "node:path";

/** Paths of a certificate and its key, in PEM format. */
export interface KeyPair {
  readonly cert: string;
  readonly key: string;
}

/** A test CA in `folder`. By default, the certificates that it signs are valid for 127.0.0.1 and localhost. */
export class Certificates {
  readonly #folder: string;
  readonly ca: KeyPair;

  constructor(folder: string) {
    this.#folder = folder;
    this.ca = this.#paths("ca");
    const { cert, key } = this.ca;
    this.openssl(["req", "-x509", ...newKey(key), "-out", cert, "-days", "2", "-subj", "/CN=test authority"]);
  }

  /** `extensions` uses OpenSSL config syntax. `args` are extra options for `openssl x509`. */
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
    const caArgs = ["-CA", issuer.cert, "-CAkey", issuer.key, "-CAcreateserial"];
    this.openssl([
      "x509",
      "-req",
      "-in",
      request,
      ...caArgs,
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

  /** Runs openssl in the CA's folder. */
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
