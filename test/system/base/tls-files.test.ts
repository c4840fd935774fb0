import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import path from "node:path";
import { before, suite, test } from "node:test";
import { createSecureContext, rootCertificates } from "node:tls";
import { errorMessage } from "../../../base/errors.ts";
import { readTlsFiles } from "../../../base/net/tls-files.ts";
import { Certificates, type KeyPair } from "../../support/certificates.ts";
import { temporaryFolder } from "../../support/process.ts";

suite("readTlsFiles()", () => {
  const folder = temporaryFolder("tls-files");
  const at = (name: string) => path.join(folder, name);
  let certificates: Certificates;
  let client: KeyPair;

  const read = (paths: Parameters<typeof readTlsFiles>[0]) =>
    readTlsFiles(paths, ({ name, path: file, cause }) => {
      return new Error(`${name} ${path.basename(file)}: ${errorMessage(cause)}`);
    });

  before(() => {
    certificates = new Certificates(folder);
    client = certificates.sign("client");
    writeFileSync(at("text"), "no PEM\n");
    writeFileSync(at("mark.key"), Buffer.concat([Buffer.from("\ufeff"), readFileSync(client.key)]));
    writeFileSync(at("windows.pem"), readFileSync(client.cert, "utf8").replaceAll("\n", "\r\n"));
    writeFileSync(at("both.pem"), Buffer.concat([readFileSync(client.key), readFileSync(client.cert)]));
    const pkey = ["pkey", "-in", client.key];
    certificates.openssl([...pkey, "-aes128", "-passout", "pass:secret", "-out", "encrypted.key"]);
    certificates.openssl([...pkey, "-outform", "der", "-out", "binary.key"]);
    certificates.openssl(["x509", "-in", client.cert, "-outform", "der", "-out", "binary.crt"]);
    certificates.openssl(["genrsa", "-out", "short.key", "1024"]);
    const short = ["req", "-x509", "-key", "short.key", "-out", "short.pem", "-subj", "/CN=short"];
    certificates.openssl(short);
  });

  test("returns usable files despite a BOM, CRLF or a combined certificate and key", async () => {
    for (const paths of [
      { ca: certificates.ca.cert, ...client },
      { cert: at("windows.pem"), key: at("mark.key") },
      { cert: at("both.pem"), key: at("both.pem") },
    ]) {
      createSecureContext(await read(paths));
    }
  });

  test("uses each of Node's bundled CAs once if no CA file is given", async () => {
    const oneLine = (pem: string) => pem.replaceAll("\n", "");
    const trusted = oneLine(String((await read({})).ca));
    for (const pem of rootCertificates) assert.equal(trusted.split(oneLine(pem)).length, 2);
  });

  test("trusts only the CA file if one is given", async () => {
    assert.deepEqual(await read({ ca: certificates.ca.cert }), { ca: readFileSync(certificates.ca.cert) });
  });

  for (const [what, paths, message] of [
    [
      "a key of another certificate",
      { cert: "client.pem", key: "ca.key" },
      /^key ca\.key: the key does not match/,
    ],
    [
      "an encrypted key",
      { key: "encrypted.key" },
      /^key encrypted\.key: it is encrypted, expected a key without/,
    ],
    [
      "a key in DER",
      { key: "binary.key" },
      /^key binary\.key: it is in DER.*\(convert it with: openssl pkey -inform der/,
    ],
    [
      "a certificate in DER",
      { ca: "binary.crt" },
      /^ca binary\.crt: it is in DER.*\(convert it with: openssl x509 -inform der/,
    ],
    [
      "an authority without a PEM block",
      { ca: "text" },
      /^ca text: it contains no certificate, expected a PEM file/,
    ],
    [
      "a key in place of a certificate",
      { cert: "client.key" },
      /^cert client\.key: it contains a private key/,
    ],
    ["a certificate in place of a key", { key: "client.pem" }, /^key client\.pem: it contains a certificate/],
    ["a key that is too short", { cert: "short.pem", key: "short.key" }, /^key short\.key: .*key too small/],
  ] as const) {
    test(`rejects ${what}, naming the file`, async () => {
      const full = Object.fromEntries(Object.entries(paths).map(([name, file]) => [name, at(file)]));
      await assert.rejects(read(full), { message });
    });
  }
});
