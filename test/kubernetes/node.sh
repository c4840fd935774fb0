#!/bin/bash
# A real Kubernetes node in private namespaces: containerd, runc, the kubelet, the control plane with logstore as its
# etcd, CoreDNS and a Kafka broker. It needs root and cgroup v1, and no image registry.
#   node.sh images [DIR] builds the base images once, then deploy/Dockerfile of this clone or of the release in DIR
#   node.sh up           starts the node; KAFKA_LIBS is the folder of Kafka's jars
#   node.sh load [DIR]   imports the built image into the running node
#   node.sh in CMD...    runs a command, such as kubectl, helm or kcat, inside the node
#   node.sh podman ...   runs podman with the built images inside the node
#   node.sh down         stops the node. Its logs stay in $TEST_NODE_DIR/log.
# TEST_NODE_DIR defaults to .cache/kubernetes. Neither it nor the clone may be under /run or /var.
set -euo pipefail
SELF=$(readlink -f "$0")
ROOT=$(readlink -f "$(dirname "$SELF")/../..")
WORK=$(readlink -m "${TEST_NODE_DIR:-$ROOT/.cache/kubernetes}")
export TEST_NODE_DIR=$WORK KUBECONFIG=$WORK/kubeconfig KUBECACHEDIR=$WORK/kube-cache PATH=$PATH:/usr/sbin
# These addresses exist only in the node's network namespace, which has no route to other networks.
NODE_IP=10.88.7.1
API_IP=10.96.0.1
CONTROLLERS="cpu cpuacct cpuset memory devices freezer blkio pids systemd"
WAIT_SECONDS=180
# There is no systemd, so podman uses cgroupfs and logs no events. /run is always a private tmpfs.
PODMAN=(podman --root "$WORK/podman" --runroot /run/podman-run --tmpdir /run/podman-tmp --runtime runc
  --cgroup-manager cgroupfs --events-backend none --storage-driver overlay)
# podman's default limits can't be set without CAP_SYS_RESOURCE.
ULIMITS=(--ulimit "nofile=$(ulimit -Hn):$(ulimit -Hn)" --ulimit nproc=20000:20000)

inside() { nsenter -t "$(cat "$WORK/init.pid")" -m -n -p -u -i -C --wd="$PWD" env -u TMPDIR no_proxy='*' NO_PROXY='*' "$@"; }
start() { "${@:2}" >"$WORK/log/$1.log" 2>&1 & }
own_cgroup() { echo "/sys/fs/cgroup/$1$(awk -F: -v c="$1" '$2==c || $2=="name="c {print $3}' /proc/self/cgroup)"; }
version_in() { sed -n 's/^  "version": "\(.*\)",$/\1/p' "$1/package.json"; }
image_archive() { echo "$WORK/logagent-$(version_in "$1").tar"; }
await() {
  for _ in $(seq $WAIT_SECONDS); do "$@" >/dev/null 2>&1 && return; sleep 1; done
  echo "Timed out after $WAIT_SECONDS s: $*. See $WORK/log." >&2
  return 1
}

# The host's network lets npm reach its registry, and keeps podman from creating a bridge or firewall rules.
build() { "${PODMAN[@]}" build --pull=never --format docker --network host "${ULIMITS[@]}" "$@"; }

# Local equivalents of the Dockerfile's two base images, and busybox for the pause container and the pods that log.
build_base_images() {
  local base=$WORK/base
  rm -rf "$base"
  mkdir -p "$base"/{node/bin,node/lib/node_modules,busybox/bin,busybox/tmp}
  debootstrap --variant=minbase --include=libatomic1 bookworm "$base/debian"
  tar -C "$base/debian" --exclude='./var/cache/apt/*' --exclude='./var/lib/apt/lists/*' --exclude='./usr/share/doc/*' \
    --exclude='./usr/share/locale/*' -cf "$base/debian.tar" .
  "${PODMAN[@]}" import -q "$base/debian.tar" docker.io/library/debian:bookworm-slim

  cp "$(node -p process.execPath)" "$base/node/bin/node"
  cp -rT "$(dirname "$(readlink -f "$(command -v npm)")")/.." "$base/node/lib/node_modules/npm"
  ln -s ../lib/node_modules/npm/bin/npm-cli.js "$base/node/bin/npm"
  cp /etc/ssl/certs/ca-certificates.crt "$base/node/ca.crt" # npm trusts the host's CAs
  printf '%s\n' 'FROM debian:bookworm-slim' 'COPY . /usr/local' \
    'ENV NODE_EXTRA_CA_CERTS=/usr/local/ca.crt PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin' >"$base/Dockerfile"
  build --layers=false -f "$base/Dockerfile" -t localhost/node-base "$base/node"

  cp /bin/busybox "$base/busybox/bin/"
  for applet in $(busybox --list | grep -vx busybox); do ln -s busybox "$base/busybox/bin/$applet"; done
  tar -C "$base/busybox" -cf "$base/busybox.tar" .
  "${PODMAN[@]}" import -q -c 'CMD ["/bin/sleep","2147483647"]' -c 'ENV PATH=/bin' "$base/busybox.tar" localhost/busybox:1
  "${PODMAN[@]}" save -q -o "$WORK/busybox.tar" localhost/busybox:1
  umount -R "$base/debian/proc" 2>/dev/null || true
  rm -rf --one-file-system "$base"
}

build_images() {
  mkdir -p "$WORK" /var/lib/containers
  for folder in /run /var/lib/containers /dev/shm; do mount -t tmpfs none $folder; done
  if [ ! -e "$WORK/busybox.tar" ] || ! "${PODMAN[@]}" image exists localhost/node-base; then build_base_images; fi
  cd "$1"
  # An old release names an older Node. That only builds the image, which gets the Node that the release has pinned.
  "${PODMAN[@]}" tag localhost/node-base "docker.io/library/$(sed -n 's/^FROM \(node:[^ ]*\).*/\1/p' deploy/Dockerfile)"
  local image=registry.example.com/logagent:$(version_in .)
  build --layers -f deploy/Dockerfile -t "$image" .
  [ "$1" != "$ROOT" ] || "${PODMAN[@]}" tag "$image" logagent
  rm -f "$(image_archive .)"
  "${PODMAN[@]}" save -q -o "$(image_archive .)" "$image"
}

up() {
  if [ -e "$WORK/init.pid" ]; then echo "A node is running, or has crashed. Run: $0 down" >&2; exit 1; fi
  : "${KAFKA_LIBS:?set it to the folder of the Kafka jars}"
  rm -rf "$WORK"/{node,ready,cgroups}
  mkdir -p "$WORK"/{log,node}
  # The node's cgroups are children of the caller's, so the caller's limits apply to all pods.
  for controller in $CONTROLLERS unified; do
    [ -d "/sys/fs/cgroup/$controller" ] || continue
    cgroup=$(own_cgroup "$controller")/test-node-$$
    [ ! -d "$cgroup" ] || continue # cpu and cpuacct can share a hierarchy
    mkdir "$cgroup"
    echo "$cgroup" >>"$WORK/cgroups"
    if [ "$controller" = cpuset ]; then for f in cpus mems; do cat "$cgroup/../cpuset.$f" >"$cgroup/cpuset.$f"; done; fi
  done
  # When the first process of the PID namespace exits, all of the node's processes, mounts and devices are removed.
  (
    while read -r cgroup; do echo $BASHPID >"$cgroup/cgroup.procs"; done <"$WORK/cgroups"
    exec setsid env -u TMPDIR no_proxy='*' NO_PROXY='*' unshare -m -n -p -u -i -C --fork --mount-proc "$SELF" _init
  ) >"$WORK/log/node.log" 2>&1 </dev/null &
  await pgrep -P $!
  pgrep -P $! >"$WORK/init.pid"
  await test -e "$WORK/ready"
  inside kubectl wait --for=condition=Ready node/node1 --timeout=${WAIT_SECONDS}s
}

down() {
  [ -e "$WORK/init.pid" ] || return 0
  pid=$(cat "$WORK/init.pid")
  if grep -qsa _init "/proc/$pid/cmdline"; then kill -KILL "$pid"; await test ! -e "/proc/$pid"; fi
  while read -r cgroup; do
    [ ! -d "$cgroup" ] || await find "$cgroup" -depth -type d -exec rmdir {} +
  done <"$WORK/cgroups"
  rm -rf "$WORK"/{init.pid,node}
}

isolate() {
  hostname node1
  # The kubelet, containerd and podman have fixed paths in these folders.
  mkdir -p var-lib var-log/pods
  mount --bind var-lib /var/lib
  mount --bind var-log /var/log
  for folder in /run /usr/libexec /dev/shm; do mount -t tmpfs none $folder; done
  # Mount the cgroups again, so that the root of each hierarchy is the node's own cgroup.
  umount -R /sys/fs/cgroup
  mount -t sysfs none /sys
  mount -t tmpfs none /sys/fs/cgroup
  for controller in $CONTROLLERS; do
    mkdir "/sys/fs/cgroup/$controller"
    mount -t cgroup -o "${controller/systemd/none,name=systemd}" cgroup "/sys/fs/cgroup/$controller"
  done
  # The kubelet sets these sysctls, which are not namespaced. It gets private files, so the host keeps its values.
  for sysctl in vm/overcommit_memory=1 vm/panic_on_oom=0 kernel/panic=10 kernel/panic_on_oops=1 \
    kernel/keys/root_maxkeys=1000000 kernel/keys/root_maxbytes=25000000; do
    file=sysctl-$(basename "${sysctl%=*}")
    echo "${sysctl#*=}" >"$file"
    mount --bind "$file" "/proc/sys/${sysctl%=*}"
  done
  printf '127.0.0.1 localhost\n%s node1 kafka.kafka\n' $NODE_IP >hosts
  mount --bind hosts /etc/hosts
  echo "nameserver $NODE_IP" >resolv.conf
  mount --bind resolv.conf /etc/resolv.conf
  mount --make-rshared / # only among the node's own mounts: unshare has made them private

  ip link set lo up
  ip link add cni0 address 02:00:00:00:07:01 type bridge
  ip addr add $NODE_IP/24 dev cni0
  ip link set cni0 up
  ip route add default dev cni0
  # There is no kube-proxy, so the API server listens on the address of the Service `kubernetes` itself.
  ip addr add $API_IP/32 dev lo
}

start_kafka() {
  printf '%s\n' process.roles=broker,controller node.id=1 controller.quorum.voters=1@127.0.0.1:9093 \
    controller.listener.names=CONTROLLER listeners=PLAINTEXT://$NODE_IP:9092,CONTROLLER://127.0.0.1:9093 \
    advertised.listeners=PLAINTEXT://$NODE_IP:9092 "log.dirs=$PWD/kafka" offsets.topic.replication.factor=1 >kafka.properties
  local java=(java -Xmx512m -XX:TieredStopAtLevel=1 -XX:+UseSerialGC -cp "$KAFKA_LIBS/*")
  "${java[@]}" kafka.tools.StorageTool format -t MkU3OEVBNTcwNTJENDM2Qk -c kafka.properties
  exec "${java[@]}" kafka.Kafka kafka.properties
}

start_control_plane() {
  start etcd node "$ROOT/store/bin.js" --data-dir etcd --listen-client-urls http://127.0.0.1:27600 \
    --advertise-client-urls http://127.0.0.1:27600 --listen-peer-urls http://127.0.0.1:27601 \
    --initial-advertise-peer-urls http://127.0.0.1:27601
  openssl req -x509 -newkey rsa:2048 -nodes -keyout api.key -out api.crt -subj /CN=api -days 2 \
    -addext subjectAltName=IP:$API_IP 2>/dev/null
  token=$(openssl rand -hex 16)
  echo "$token,admin,1,system:masters" >tokens.csv
  install -m 600 /dev/stdin "$KUBECONFIG" <<END
apiVersion: v1
kind: Config
current-context: test
contexts: [{ name: test, context: { cluster: test, user: admin } }]
users: [{ name: admin, user: { token: "$token" } }]
clusters: [{ name: test, cluster: { server: "https://$API_IP", certificate-authority: "$PWD/api.crt" } }]
END
  # Compact every minute instead of every five, so that it happens in a short run.
  start apiserver kube-apiserver --etcd-servers http://127.0.0.1:27600 --etcd-compaction-interval 1m \
    --bind-address $API_IP --secure-port 443 --advertise-address $NODE_IP --service-cluster-ip-range 10.96.0.0/24 \
    --tls-cert-file api.crt --tls-private-key-file api.key --token-auth-file tokens.csv --authorization-mode RBAC \
    --service-account-key-file api.crt --service-account-signing-key-file api.key --service-account-issuer https://node1
  await kubectl get --raw /readyz
  start controllers kube-controller-manager --kubeconfig "$KUBECONFIG" --secure-port 0 --leader-elect=false \
    --service-account-private-key-file api.key --root-ca-file api.crt
  start scheduler kube-scheduler --kubeconfig "$KUBECONFIG" --secure-port 0 --leader-elect=false
}

start_containerd() {
  mkdir cni
  cat >cni/10.conflist <<END
{"cniVersion": "0.4.0", "name": "pods", "plugins": [
  {"type": "bridge", "bridge": "cni0", "isDefaultGateway": true, "ipam": {"type": "host-local", "subnet": "10.88.7.0/24"}}]}
END
  cat >containerd.toml <<END
version = 2
[plugins."io.containerd.internal.v1.opt"]
  path = "$PWD/opt"
[plugins."io.containerd.grpc.v1.cri"]
  sandbox_image = "localhost/busybox:1"
  restrict_oom_score_adj = true # lowering it needs CAP_SYS_RESOURCE
  disable_apparmor = true
  cni = { bin_dir = "/usr/lib/cni", conf_dir = "$PWD/cni" }
END
  start containerd containerd -c containerd.toml
}

start_kubelet() {
  ctr -n k8s.io images import "$WORK/busybox.tar"
  cat >kubelet.yaml <<END
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
authentication: { anonymous: { enabled: true }, webhook: { enabled: false } } # the network is private
authorization: { mode: AlwaysAllow }
oomScoreAdj: 0 # see restrict_oom_score_adj
failSwapOn: false
makeIPTablesUtilChains: false
imageGCHighThresholdPercent: 100 # the disk is shared, and images can't be pulled again
evictionHard: { memory.available: 100Mi }
clusterDNS: [$NODE_IP]
clusterDomain: cluster.local
containerLogMaxSize: 200Ki
containerLogMonitorInterval: 3s # the minimum
END
  start kubelet kubelet --config kubelet.yaml --kubeconfig "$KUBECONFIG" --node-ip $NODE_IP \
    --container-runtime-endpoint unix:///run/containerd/containerd.sock
}

# conda-forge's CoreDNS 1.8.4 is too old for this API server, so it serves a hosts file that is built from the pods
# and the Services. A Service's name resolves to its first ready pod, as if it were headless.
serve_dns() {
  cat >Corefile <<END
cluster.local:53 {
  bind $NODE_IP
  hosts $PWD/dns.hosts {
    reload 1s
    fallthrough
  }
  forward . 127.0.0.1:5353
}
.:53 {
  bind $NODE_IP
  forward . 127.0.0.1:5353
}
.:5353 {
  template ANY ANY . {
    rcode NXDOMAIN
  }
}
END
  echo "$NODE_IP kafka.kafka.svc.cluster.local" >dns.hosts
  start coredns coredns -conf Corefile
  local -A addresses=([kafka.kafka]=$NODE_IP)
  local pods='{{if and .spec.subdomain .status.podIP}}{{.status.podIP}} {{.spec.hostname}}.{{.spec.subdomain}}.{{.metadata.namespace}}{{"\n"}}{{end}}'
  local services='{{range .subsets}}{{with .addresses}}{{(index . 0).ip}} {{$.metadata.name}}.{{$.metadata.namespace}}{{"\n"}}{{end}}{{end}}'
  while read -r address name; do
    addresses[$name]=$address
    for name in "${!addresses[@]}"; do echo "${addresses[$name]} $name.svc.cluster.local"; done >dns.new
    mv dns.new dns.hosts
  done < <(watch_all pods "$pods" & watch_all endpoints "$services")
}

# grep writes whole lines, so that two watches can share a pipe.
watch_all() {
  while sleep 1; do kubectl get "$1" --all-namespaces --watch -o go-template="$2" | grep --line-buffered . || true; done
}

# Volumes are not reused, so there are enough for several installs. `local` instead of hostPath, so that fsGroup applies.
create_volumes() {
  {
    echo '{"apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "provisioner": "kubernetes.io/no-provisioner",
      "metadata": {"name": "local", "annotations": {"storageclass.kubernetes.io/is-default-class": "true"}}}'
    for name in pv{0..29}; do
      mkdir "/var/lib/$name"
      echo '{"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": "'"$name"'"}, "spec": {
        "storageClassName": "local", "capacity": {"storage": "8Gi"}, "accessModes": ["ReadWriteOnce"],
        "local": {"path": "/var/lib/'"$name"'"}, "nodeAffinity": {"required": {"nodeSelectorTerms": [
          {"matchExpressions": [{"key": "kubernetes.io/os", "operator": "Exists"}]}]}}}}'
    done
  } | kubectl create --validate=false --filename -
}

init() {
  cd "$WORK/node"
  isolate
  start_containerd
  start kafka start_kafka
  start_control_plane
  start_kubelet
  start dns serve_dns
  create_volumes
  await kubectl get node node1
  await kcat -b $NODE_IP:9092 -L
  touch "$WORK/ready"
  wait
}

case ${1-} in
  images) exec env -u TMPDIR unshare -m "$SELF" _images "${2:-$ROOT}" ;;
  _images) build_images "$2" ;;
  up) up ;;
  _init) init ;;
  load) inside ctr -n k8s.io images import "$(image_archive "${2:-$ROOT}")" ;;
  in) inside "${@:2}" ;;
  podman)
    shift
    if [ "$1" = run ]; then set -- run --pull=never "${ULIMITS[@]}" "${@:2}"; fi
    inside "${PODMAN[@]}" --network-config-dir "$WORK/node/podman-net" "$@" ;;
  down) down ;;
  *) sed -n '2,/^set /s/^# //p' "$SELF" >&2; exit 2 ;;
esac
