import type { Arch } from "./programs.ts";

/** Machine code that a library loads. Each library has a loader that searches node_modules for it; a bundle has none of those. */
export interface Native {
  /** The npm package that has the machine code, and the file in it. */
  readonly origin: (arch: Arch) => { readonly name: string; readonly file: string };
  /** Matches the path of the library's loader. */
  readonly loader: RegExp;
  /** The module that takes the loader's place. `load` is an expression that gives the machine code's exports. */
  readonly standIn: (load: string) => string;
}

/** By the name of the file in a package. */
export const NATIVES: Readonly<Record<string, Native>> = {
  "crc32.node": {
    origin: (arch) => ({ name: `@node-rs/crc32-linux-${arch}-gnu`, file: `crc32.linux-${arch}-gnu.node` }),
    loader: /\/@node-rs\/crc32\/index\.js$/,
    standIn: (load) => `export const { crc32, crc32c } = ${load};`,
  },
  "bcrypt.node": {
    origin: (arch) => ({ name: `@node-rs/bcrypt-linux-${arch}-gnu`, file: `bcrypt.linux-${arch}-gnu.node` }),
    loader: /\/@node-rs\/bcrypt\/binding\.js$/,
    standIn: (load) => `module.exports = ${load};`,
  },
  "koffi.node": {
    origin: (arch) => ({ name: `@koromix/koffi-linux-${arch}`, file: `linux_${arch}/koffi.node` }),
    loader: /\/koffi\/src\/koffi\/src\/static\.c?js$/,
    standIn: (load) => `export const loadStatic = () => ${load};`,
  },
  "lmdb.node": {
    origin: (arch) => ({ name: `@lmdb/lmdb-linux-${arch}`, file: "node.napi.glibc.node" }),
    loader: /\/node-gyp-build-optional-packages\/index\.js$/,
    standIn: (load) => `module.exports = () => ${load};`,
  },
};
