import type { Arch } from "./programs.ts";

/** A library's native addon. The library's loader searches node_modules, so a bundle has to replace it. */
export interface Native {
  /** The npm package that contains the addon, and the file in it. */
  readonly origin: (arch: Arch) => { readonly name: string; readonly file: string };
  /** Matches the path of the library's loader. */
  readonly loader: RegExp;
  /** Source of the module that replaces the loader. `load` is an expression for the addon's exports. */
  readonly replacement: (load: string) => string;
}

/** By installed file name. */
export const NATIVES: Readonly<Record<string, Native>> = {
  "crc32.node": {
    origin: (arch) => ({ name: `@node-rs/crc32-linux-${arch}-gnu`, file: `crc32.linux-${arch}-gnu.node` }),
    loader: /\/@node-rs\/crc32\/index\.js$/,
    replacement: (load) => `export const { crc32, crc32c } = ${load};`,
  },
  "bcrypt.node": {
    origin: (arch) => ({ name: `@node-rs/bcrypt-linux-${arch}-gnu`, file: `bcrypt.linux-${arch}-gnu.node` }),
    loader: /\/@node-rs\/bcrypt\/binding\.js$/,
    replacement: (load) => `module.exports = ${load};`,
  },
  "koffi.node": {
    origin: (arch) => ({ name: `@koromix/koffi-linux-${arch}`, file: `linux_${arch}/koffi.node` }),
    loader: /\/koffi\/src\/koffi\/src\/static\.c?js$/,
    replacement: (load) => `export const loadStatic = () => ${load};`,
  },
  "lmdb.node": {
    origin: (arch) => ({ name: `@lmdb/lmdb-linux-${arch}`, file: "node.napi.glibc.node" }),
    loader: /\/node-gyp-build-optional-packages\/index\.js$/,
    replacement: (load) => `module.exports = () => ${load};`,
  },
  "lz4.node": {
    origin: (arch) => ({
      name: `@antoniomuso/lz4-napi-linux-${arch}-gnu`,
      file: `lz4-napi.linux-${arch}-gnu.node`,
    }),
    loader: /\/lz4-napi\/index\.js$/,
    replacement: (load) => `module.exports = ${load};`,
  },
  "snappy.node": {
    origin: (arch) => ({ name: `@napi-rs/snappy-linux-${arch}-gnu`, file: `snappy.linux-${arch}-gnu.node` }),
    loader: /\/snappy\/main\.js$/,
    replacement: (load) => `module.exports = ${load};`,
  },
};
