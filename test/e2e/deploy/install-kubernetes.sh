#!/usr/bin/env bash
# Installs Kubernetes, etcd, CoreDNS and Helm from conda-forge into CACHE/kubernetes, and containerd and the CNI plugins
# from Debian. It is safe to run again.
#
#   install-kubernetes.sh CACHE
set -euo pipefail
prefix=$1/kubernetes
fail() { echo "$1" >&2; exit 1; }

[ "${HOLDFAST_INSTALL:-}" = 1 ] && [ "$(id -u)" = 0 ] && command -v apt-get >/dev/null ||
  fail "installing and running a kubelet needs HOLDFAST_INSTALL=1, and root on Debian"
unshare --pid --fork --mount --net true || fail "this machine does not allow new namespaces"

if [ ! -e "$prefix/installed" ]; then
  command -v micromamba >/dev/null || fail "micromamba is not installed"
  rm -rf "$prefix"
  micromamba create --quiet --yes --prefix "$prefix" --channel conda-forge \
    kubernetes-{server,node,client}=1.34.3 kubernetes-helm=4.2.0 etcd=3.4.16 coredns=1.8.4
  touch "$prefix/installed"
fi

if [ ! -e /usr/lib/cni/ptp ] || ! type containerd ip iptables openssl sysctl >/dev/null 2>&1; then
  bash "$(dirname "$0")/../../support/apt.sh" install \
    containerd containernetworking-plugins iproute2 iptables openssl procps runc
fi
