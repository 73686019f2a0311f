#!/usr/bin/env bash
# Writes the stores in this folder with keytool and OpenSSL 3. Their password is store-secret.
set -euo pipefail
cd "$(dirname "$0")"
rm -f ./*.p12 ./*.jks
trap 'rm -f ./*.key ./*.crt' EXIT
password=store-secret

certificate() { openssl req -x509 -noenc -days 36500 -subj "/CN=$1" -keyout "$1.key" -out "$1.crt" "${@:2}"; }
certificate root -newkey rsa:2048
certificate intermediate -newkey ec -pkeyopt ec_paramgen_curve:P-256 -CA root.crt -CAkey root.key
certificate rsa -newkey rsa:2048 -CA intermediate.crt -CAkey intermediate.key
certificate ec -newkey ec -pkeyopt ec_paramgen_curve:P-256 -CA intermediate.crt -CAkey intermediate.key
certificate pss -newkey rsa:2048 -CA root.crt -CAkey root.key -sigopt rsa_padding_mode:pss
cat root.crt intermediate.crt >issuers.crt

export_store() { openssl pkcs12 -export -passout pass:$password -out "$@"; }
export_store openssl-ec.p12 -inkey ec.key -in ec.crt -certfile issuers.crt
export_store openssl-pss.p12 -inkey pss.key -in pss.crt -certfile issuers.crt
export_store openssl-legacy.p12 -inkey rsa.key -in rsa.crt -certfile issuers.crt -legacy
export_store openssl-trust.p12 -nokeys -in root.crt

convert() { keytool -importkeystore -srcstorepass $password -deststorepass $password -srckeystore "$1" -destkeystore "${@:2}"; }
trust_root() { keytool -importcert -noprompt -storepass $password -alias root -file root.crt -keystore "$1"; }
convert openssl-legacy.p12 keytool.jks -deststoretype JKS
convert keytool.jks keytool.p12 -deststoretype PKCS12
trust_root keytool.p12
trust_root keytool-trust.p12
