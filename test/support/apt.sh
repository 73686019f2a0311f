#!/usr/bin/env bash
# Gets Debian packages for the tests. It changes the machine only with HOLDFAST_INSTALL=1, and otherwise fails with the remedy.
#
#   apt.sh install PACKAGE...    installs the packages
#   apt.sh download PACKAGE...   saves them in the current directory, which needs no root if the package lists are current
set -euo pipefail
action=$1
shift

case $action in
  install) remedy="Install that yourself" ;;
  download)
    apt-get download "$@" && exit
    remedy="Run apt-get update"
    ;;
esac

if [ "${HOLDFAST_INSTALL:-}" != 1 ] || [ "$(id -u)" != 0 ] || ! command -v apt-get >/dev/null; then
  echo "The tests need $*. $remedy, or run them with HOLDFAST_INSTALL=1 as root on Debian." >&2
  exit 1
fi

# Suites run in parallel, and `apt-get update` does not wait for its own lock.
apt_get() {
  DEBIAN_FRONTEND=noninteractive flock --close /var/lib/apt apt-get -qq -o DPkg::Lock::Timeout=600 "$@" >/dev/null
}

apt_get update || true # An unreachable source matters only if it has one of the packages.
apt_get -o APT::Install-Recommends=false "$action" "$@"
