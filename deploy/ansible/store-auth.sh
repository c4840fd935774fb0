#!/bin/sh
# Creates what is missing of the store's users and roles, and prints "changed" if it has changed anything.
# The ETCDCTL_* variables name the store and the root user's certificate.
#
#   store-auth.sh users     enables authentication, and reads lines of NAME ROLE PASSWORD
#   store-auth.sh agents    reads one agent ID per line
set -eu
# A run makes hundreds of calls, and one slow response should not fail it.
export ETCDCTL_DIAL_TIMEOUT=10s ETCDCTL_COMMAND_TIMEOUT=30s

set_up_users() {
  users=$(logctl user list)
  roles=$(logctl role list)
  has_line "$users" root || logctl user add root --no-password
  has_line "$roles" root || logctl role add root
  has_role root root || logctl user grant-role root root
  has_line "$status_before" 'Authentication Status: true' || logctl auth enable

  has_line "$roles" operator || logctl role add operator
  has_line "$roles" viewer || logctl role add viewer
  grant operator readwrite /logagent/ /.logagent/rollouts/logagent/ /.logagent/replays/logagent/
  grant operator read /.logagent/lines/logagent/
  grant viewer read /logagent/ /.logagent/rollouts/logagent/ /.logagent/replays/logagent/

  while read -r name role password; do
    # printf is built into the shell, so the password is in no process's arguments.
    if ! has_line "$users" "$name"; then
      printf '%s\n' "$password" | logctl user add "$name" --interactive=false
    elif ! ETCDCTL_USER=$name ETCDCTL_PASSWORD=$password logctl user get "$name" 2> /dev/null; then
      printf '%s\n' "$password" | logctl user passwd "$name" --interactive=false
    fi
    has_role "$name" "$role" || logctl user grant-role "$name" "$role"
    for other in operator viewer; do
      if [ "$other" != "$role" ] && has_role "$name" "$other"; then logctl user revoke-role "$name" "$other"; fi
    done
  done
}

enroll_agents() {
  while read -r id; do
    # Among the notes about all other hosts, an error would be hard to find.
    output=$(logctl fleet enroll --ip "$id" --no-password 2>&1) || { echo "Cannot enroll $id: $output" >&2; exit 1; }
  done
}

# grant ROLE PERMISSION PREFIX...
grant() {
  grantee=$1
  permission=$2
  shift 2
  granted=$(logctl role get "$grantee")
  for prefix; do
    case $granted in
      *"(prefix $prefix)"*) ;;
      *) logctl role grant-permission "$grantee" "$permission" "$prefix" --prefix ;;
    esac
  done
}

# has_role USER ROLE
has_role() {
  # `set -e` does not apply within a condition.
  user=$(logctl user get "$1") || exit
  case "${user##*Roles:} " in *" $2 "*) return 0 ;; *) return 1 ;; esac
}

# has_line TEXT LINE
has_line() { printf '%s\n' "$1" | grep -qxF -- "$2"; }

# The status includes the auth revision, which every change to a user or role increments.
status_before=$(logctl auth status)
case ${1-} in
  users) set_up_users > /dev/null ;;
  agents) enroll_agents ;;
  *) echo 'Usage: store-auth.sh users|agents' >&2; exit 2 ;;
esac
status_after=$(logctl auth status)
[ "$status_after" = "$status_before" ] || echo changed
