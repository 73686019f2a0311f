#!/usr/bin/env bash
# check.sh [TAG] fails unless the owner has supplied all that a release needs. It uploads nothing.
source scripts/release/common.sh

missing=()
for name in REPOSITORY_URL PYPI_TOKEN MAVEN_{PORTAL_URL,NAMESPACE,DEVELOPER,USERNAME,PASSWORD} \
  GPG_{PRIVATE_KEY,PASSPHRASE} OCI_{NAMESPACE,USERNAME,PASSWORD}; do
  [ -n "${!name:-}" ] || missing+=("$name")
done
[ ${#missing[@]} = 0 ] || fail "Not set: ${missing[*]}. Add each to the repository, as RELEASING.md describes."

if [ -n "${1:-}" ]; then
  [ "$1" = "v$version" ] || fail "The tag is $1, but package.json has version $version. Tag with npm version."
  grep --quiet --fixed-strings "## [$version]" CHANGELOG.md || fail "CHANGELOG.md lacks $version. Tag with npm version."
fi

group=$(grep --max-count 1 --only-matching --perl-regexp '<groupId>\K[^<]+' packages/java/pom.xml)
[ "$group" = "$MAVEN_NAMESPACE" ] ||
  fail "MAVEN_NAMESPACE is $MAVEN_NAMESPACE, but the group id is $group. Change it as RELEASING.md describes."
[[ $OCI_NAMESPACE =~ ^[a-z0-9.:-]+(/[a-z0-9._-]+)+$ ]] ||
  fail "OCI_NAMESPACE is $OCI_NAMESPACE. Write it as HOST/ACCOUNT, in lower case."

import_signing_key || fail "GPG_PRIVATE_KEY is not a key. Set it to the output of gpg --armor --export-secret-keys."
signature_of package.json > /dev/null || fail "Cannot sign. Check GPG_PASSPHRASE, and that the key has not expired."
npm view "$package" name > /dev/null || fail "Cannot find $package on npm. Reserve the name as RELEASING.md describes."
log_in_to_oci_registry || fail "Cannot log in to ${OCI_NAMESPACE%%/*}. Check OCI_USERNAME and OCI_PASSWORD."
is_on_maven_central > /dev/null || fail "Cannot log in to $MAVEN_PORTAL_URL. Check MAVEN_USERNAME and MAVEN_PASSWORD."
echo "Ready to release $package $version"
