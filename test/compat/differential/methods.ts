import {
  AuthDefinition,
  ClusterDefinition,
  KVDefinition,
  LeaseDefinition,
  MaintenanceDefinition,
  WatchDefinition,
} from "../../../store/proto/gen/rpc.ts";

const SERVICES = [
  KVDefinition,
  WatchDefinition,
  LeaseDefinition,
  ClusterDefinition,
  MaintenanceDefinition,
  AuthDefinition,
] as const;

type NamesOf<Service> = Service extends { methods: Record<string, { name: infer Name }> } ? Name : never;

/** For example "Put". Method names are unique across the services. */
export type Method = NamesOf<(typeof SERVICES)[number]>;

interface MessageType {
  fromPartial(fields: never): unknown;
  encode(message: never): { finish(): Buffer };
  decode(bytes: Uint8Array): object;
}

interface Definition {
  readonly name: string;
  readonly requestType: MessageType;
  readonly responseType: MessageType;
}

const METHODS = Object.fromEntries(
  SERVICES.flatMap(({ fullName, methods }) =>
    Object.values<Definition>(methods).map((method) => [
      method.name,
      { ...method, path: `/${fullName}/${method.name}` },
    ]),
  ),
) as Record<Method, Definition & { readonly path: string }>;

export function pathOf(method: Method): string {
  return METHODS[method].path;
}

/** Omitted fields get their defaults. */
export function encodeRequest(method: Method, fields: object): Buffer {
  const { requestType } = METHODS[method];
  return requestType.encode(requestType.fromPartial(fields as never) as never).finish();
}

export function decodeResponse(method: Method, bytes: Uint8Array): object {
  return METHODS[method].responseType.decode(bytes);
}
