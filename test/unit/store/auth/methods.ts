import * as rpc from "../../../../store/proto/gen/rpc.ts";

/** A decoded message, for tests that call methods by name. */
export type Message = Record<string, unknown>;

export interface Method {
  readonly path: string;
  readonly isStream: boolean;
  encode(request: object): Buffer;
  decode(bytes: Uint8Array): Message;
}

interface Definition {
  readonly name: string;
  readonly responseStream: boolean;
  readonly requestType: { encode(message: never): { finish(): Buffer }; fromPartial(fields: never): unknown };
  readonly responseType: { decode(bytes: Uint8Array): unknown };
}

const SERVICES = [
  rpc.KVDefinition,
  rpc.WatchDefinition,
  rpc.LeaseDefinition,
  rpc.ClusterDefinition,
  rpc.MaintenanceDefinition,
  rpc.AuthDefinition,
];

/** All methods of rpc.proto, keyed by unqualified name, such as "Put". */
export const METHODS: ReadonlyMap<string, Method> = new Map(
  SERVICES.flatMap(({ fullName, methods }) =>
    Object.values<Definition>(methods).map(
      ({ name, requestType, responseType, responseStream }): [string, Method] => [
        name,
        {
          path: `/${fullName}/${name}`,
          isStream: responseStream,
          encode: (request) =>
            requestType.encode(requestType.fromPartial(request as never) as never).finish(),
          decode: (bytes) => responseType.decode(bytes) as Message,
        },
      ],
    ),
  ),
);

export function method(name: string): Method {
  const found = METHODS.get(name);
  if (found === undefined) throw new Error(`There is no method ${name}`);
  return found;
}

export function keys(key: string, rangeEnd = ""): { readonly key: Buffer; readonly rangeEnd: Buffer } {
  return { key: Buffer.from(key), rangeEnd: Buffer.from(rangeEnd) };
}
