#!/usr/bin/env bash
# install-tools.sh DIRECTORY installs the release's own tools and the registries of wheels and images in DIRECTORY/bin.
set -euo pipefail
tools=$1
apt=$PWD/test/support/apt.sh
pins=$(cat "$0" scripts/release/environment.yml | sha256sum)
[ "$(cat "$tools/pins" 2> /dev/null)" != "$pins" ] || exit 0

rm -rf "$tools"
micromamba create --quiet --yes --prefix "$tools" --file scripts/release/environment.yml
cd "$tools"
bin/pip install --quiet 'pypiserver[passlib]==2.4.3'
# The package is only unpacked. Installing it would start a service.
bash "$apt" download docker-registry
dpkg --extract docker-registry_*.deb debian
mv debian/usr/bin/docker-registry bin
echo "$pins" > pins
