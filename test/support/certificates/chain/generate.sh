#!/usr/bin/env bash
# Writes the files in this folder with OpenSSL 3. One root has signed the CAs "intermediate" and "sibling", and each has
# signed one node. A node's .pem file has its key and its whole chain.
set -euo pipefail
cd "$(dirname "$0")"
trap 'rm -f ./*.key ./*.crt' EXIT

certificate() {
  openssl req -x509 -noenc -days 36500 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -subj "/CN=$1" -keyout "$1.key" -out "$1.crt" "${@:2}"
}
certificate root
for ca in intermediate sibling; do
  certificate $ca -CA root.crt -CAkey root.key
  certificate $ca-node -CA $ca.crt -CAkey $ca.key -addext basicConstraints=CA:FALSE -addext subjectAltName=IP:127.0.0.1
  cat $ca-node.key $ca-node.crt $ca.crt root.crt >$ca-node.pem
done
cp intermediate.crt intermediate-authority.pem
