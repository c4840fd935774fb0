import { type NetworkInterfaceInfo, networkInterfaces } from "node:os";
import { errorCode } from "../errors.ts";

/** One item for each address. A systemd unit without AF_NETLINK in RestrictAddressFamilies sees none. */
export function interfaces(): readonly (NetworkInterfaceInfo & { readonly name: string })[] {
  try {
    return Object.entries(networkInterfaces()).flatMap(([name, all = []]) =>
      all.map((info) => ({ ...info, name })),
    );
  } catch (error) {
    if (errorCode(error) === undefined) throw error;
    return [];
  }
}
