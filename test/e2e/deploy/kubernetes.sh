#!/usr/bin/env bash
# Runs a part of a real Kubernetes cluster in Linux namespaces. kubernetes.ts calls it.
#
#   kubernetes.sh control-plane FOLDER    the network, etcd, the control plane, kube-proxy and CoreDNS
#   kubernetes.sh machine FOLDER N        containerd and the kubelet of machine N (1 to 3), in zone-N
#
# The script must be process 1 of a new PID namespace, so that killing it ends everything that it has started. It must
# also have its own mount and network namespaces: the cluster has no interface in the host's network.
#
#   10.0.0.254          the control plane and DNS; it routes between the machines
#   10.0.0.N            machine N
#   10.244.N.0/24       the pods of machine N
#   10.96.0.0/24        services
set -euo pipefail
[ $$ = 1 ] || { echo "kubernetes.sh must run in its own PID namespace" >&2; exit 2; }
folder=$2
gateway=10.0.0.254
export KUBECONFIG=$folder/kubeconfig

# Starts a program in the background, with a log file in the current directory.
daemon() { "$@" >>"$1.log" 2>&1 & }

create_network() {
  mount -t tmpfs tmpfs /run
  ip link set lo up
  ip link add switch type bridge
  ip address add $gateway/24 dev switch
  ip link set switch up
  ip route add 10.96.0.0/24 dev switch
  sysctl -q net.ipv4.ip_forward=1 net.ipv4.conf.{all,switch}.send_redirects=0
  for n in 1 2 3; do
    ip netns add machine-$n
    ip link add machine-$n type veth peer name eth0 netns machine-$n
    ip link set machine-$n master switch up
    ip route add 10.244.$n.0/24 via 10.0.0.$n
    ip -netns machine-$n -batch - <<EOF
link set lo up
link set eth0 up
address add 10.0.0.$n/24 dev eth0
route add default via $gateway
EOF
  done
  # Clients that enter these namespaces resolve names as a pod does.
  echo "nameserver $gateway" >resolv.conf
  mount --bind resolv.conf /etc/resolv.conf
}

run_control_plane() {
  cd "$folder"
  create_network
  openssl genrsa -out service-accounts.key 2048 2>/dev/null
  echo 'admin,admin,admin,system:masters' >tokens.csv
  cat >kubeconfig <<EOF
apiVersion: v1
kind: Config
clusters: [{ name: test, cluster: { server: "https://$gateway:6443", certificate-authority: $folder/apiserver.crt } }]
users: [{ name: admin, user: { token: admin } }]
contexts: [{ name: test, context: { cluster: test, user: admin } }]
current-context: test
EOF
  cat >Corefile <<EOF
.:53 {
  bind $gateway
  kubernetes cluster.local {
    kubeconfig $KUBECONFIG test
  }
}
EOF
  daemon etcd --data-dir /run/etcd
  # The API server's watch cache needs a newer etcd.
  daemon kube-apiserver --etcd-servers http://127.0.0.1:2379 --advertise-address $gateway --cert-dir "$folder" \
    --service-cluster-ip-range 10.96.0.0/24 --token-auth-file tokens.csv --authorization-mode RBAC --watch-cache=false \
    --service-account-issuer https://kubernetes.default.svc --kubelet-preferred-address-types InternalIP \
    --service-account-key-file service-accounts.key --service-account-signing-key-file service-accounts.key
  until kubectl get --raw /readyz >/dev/null 2>&1; do sleep 1; done
  daemon kube-controller-manager --kubeconfig "$KUBECONFIG" --leader-elect=false --root-ca-file apiserver.crt \
    --flex-volume-plugin-dir "$folder/plugins"
  daemon kube-scheduler --kubeconfig "$KUBECONFIG" --leader-elect=false
  # The size of the connection tracking table is shared with the host, so leave it as it is.
  daemon kube-proxy --kubeconfig "$KUBECONFIG" --conntrack-max-per-core 0 --masquerade-all --oom-score-adj 0
  daemon coredns -conf Corefile
}

run_machine() {
  local n=$1
  mkdir -p "$folder/machine-$n"/{lib,log,cni,disk}
  cd "$folder/machine-$n"
  hostname "machine-$n"
  mount -t tmpfs tmpfs /run
  mount --bind lib /var/lib
  mount --bind log /var/log
  mount --bind disk /mnt
  mount --make-rshared /
  # The kubelet changes these kernel parameters, which belong to the whole host. Give it copies.
  for parameter in vm/{overcommit_memory,panic_on_oom} kernel/{panic,panic_on_oops,keys/root_max{keys,bytes}}; do
    cat "/proc/sys/$parameter" >"/run/${parameter##*/}"
    mount --bind "/run/${parameter##*/}" "/proc/sys/$parameter"
  done
  # host-local continues after the last address that it gave out, so a pod that starts again gets a new one.
  cat >cni/pods.conflist <<EOF
{ "cniVersion": "1.0.0", "name": "pods", "plugins": [
  { "type": "ptp", "ipam": { "type": "host-local", "subnet": "10.244.$n.0/24", "routes": [{ "dst": "0.0.0.0/0" }] } }
] }
EOF
  cat >containerd.toml <<EOF
version = 2
disabled_plugins = ["io.containerd.internal.v1.opt"]
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "holdfast-deploy-test:pause"
restrict_oom_score_adj = true
disable_hugetlb_controller = true
cni = { bin_dir = "/usr/lib/cni", conf_dir = "$PWD/cni" }
EOF
  cat >kubelet.yaml <<EOF
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
authentication: { anonymous: { enabled: true }, webhook: { enabled: false } }
authorization: { mode: AlwaysAllow }
clusterDomain: cluster.local
clusterDNS: [$gateway]
volumePluginDir: /var/lib/kubelet/volume-plugins
# The machines share the host's cgroups, memory and disk, so their kubelets must not manage those.
cgroupsPerQOS: false
enforceNodeAllocatable: []
evictionHard: { memory.available: 1Mi }
imageGCHighThresholdPercent: 100
failSwapOn: false
oomScoreAdj: 0
EOF
  daemon containerd --config containerd.toml
  if [ ! -e has-images ]; then
    until ctr version >/dev/null 2>&1; do sleep 0.2; done
    ctr --namespace k8s.io images import "$folder/images.tar" >/dev/null
    touch has-images
  fi
  # The kubelet exits while containerd is still loading the containers of a crashed machine. Restart it, as systemd does.
  until kubelet --config kubelet.yaml --kubeconfig "$KUBECONFIG" --node-ip "10.0.0.$n" \
    --node-labels "topology.kubernetes.io/zone=zone-$n"; do sleep 1; done >>kubelet.log 2>&1 &
}

case $1 in
  control-plane) run_control_plane ;;
  machine) run_machine "$3" ;;
esac
echo started
wait
