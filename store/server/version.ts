/**
 * The etcd release whose API, defaults and error messages we match. Status and `--version` report it, because clients
 * and scripts compare it. logstore's own version is the package version.
 */
export const ETCD_API_VERSION = "3.7.3";

/** etcd's storage and cluster version: the release with patch level 0. */
export const ETCD_MINOR_VERSION = "3.7.0";
