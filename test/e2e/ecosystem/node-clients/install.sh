#!/bin/bash
# Installs pinned versions of the Node clients in the cache folder. Idempotent.
set -euo pipefail
cd "$(dirname "$0")"
. ../../../support/kafka/env.sh
PACKAGES=(
  @confluentinc/kafka-javascript@1.11.1
  @nestjs/common@12.9.0
  @nestjs/core@12.9.0
  @nestjs/microservices@12.9.0
  @platformatic/kafka@2.20.0
  kafkajs@2.2.4
  reflect-metadata@0.2.2
  rxjs@7.8.2
)
folder=$CACHE/node-clients
# The native addon works only with the Node version that it was built for.
wanted="${PACKAGES[*]} $(node --version)"
[ "$(cat "$folder/.done" 2>/dev/null)" != "$wanted" ] || exit 0

rm -rf "$folder"
npm install --loglevel error --no-audit --no-fund --ignore-scripts --prefix "$folder" "${PACKAGES[@]}"

# Confluent's install script downloads its addon, or else librdkafka's dependencies, from outside
# the package registries. Build the bundled librdkafka and the addon from source instead.
# Without optimization that takes about two minutes.
[ -f /usr/include/zstd.h ] && [ -f /usr/include/zlib.h ] && command -v g++ make >/dev/null ||
  bash ../../../support/apt.sh install g++ make libzstd-dev zlib1g-dev
cd "$folder/node_modules/@confluentinc/kafka-javascript"
librdkafka=$PWD/deps/librdkafka
(
  cd "$librdkafka"
  ./configure --disable-{optimization,debug-symbols,ssl,gssapi,curl,lz4-ext} --enable-{zlib,zstd}
  make libs
)
# The include paths are part of CXX so that they precede those of a librdkafka in /usr/include.
# node-gyp prefers npm's config, which may name the headers of another Node, to its own --nodedir.
BUILD_LIBRDKAFKA=0 CXX="g++ -I$librdkafka/src -I$librdkafka/src-cpp" CXXFLAGS="-O0 -w" \
  LDFLAGS="-L$librdkafka/src -L$librdkafka/src-cpp -Wl,--disable-new-dtags,-rpath,$librdkafka/src:$librdkafka/src-cpp" \
  npm_config_nodedir=$(node -p 'path.resolve(process.execPath, "../..")') npm exec --call "node-gyp rebuild"

echo "$wanted" > "$folder/.done"
