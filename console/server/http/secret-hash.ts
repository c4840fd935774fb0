import { hash, timingSafeEqual } from "node:crypto";

/** Whether the secret has this SHA-256, given in hex. The time that it takes does not tell how near a guess is. */
export function hasHash(secret: string, { hex }: { readonly hex: string }): boolean {
  const [shown, wanted] = [hash("sha256", secret, "buffer"), Buffer.from(hex, "hex")];
  return wanted.length === shown.length && timingSafeEqual(wanted, shown);
}
