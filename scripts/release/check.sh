#!/usr/bin/env bash
# check.sh [TAG] fails unless this commit is ready for a release, and the values of each configured target work. It uploads
# nothing.
source scripts/release/common.sh

check_npm() {
  npm view "$package" name > /dev/null || fail "Cannot find $package on npm. Reserve the name as RELEASING.md describes."
}

check_image() {
  [[ $OCI_NAMESPACE =~ ^[a-z0-9.:-]+(/[a-z0-9._-]+)+$ ]] ||
    fail "OCI_NAMESPACE is $OCI_NAMESPACE. Write it as HOST/ACCOUNT, in lower case."
  log_in_to_oci_registry || fail "Cannot log in to ${OCI_NAMESPACE%%/*}. Check OCI_USERNAME and OCI_PASSWORD."
}

check_github() {
  [ "$RELEASE_ON_GITHUB" = true ] || fail "RELEASE_ON_GITHUB is $RELEASE_ON_GITHUB. Set it to true, or delete it."
}

check_maven() {
  local group
  group=$(grep --max-count 1 --only-matching --perl-regexp '<groupId>\K[^<]+' packages/java/pom.xml)
  [ "$group" = "$MAVEN_NAMESPACE" ] ||
    fail "MAVEN_NAMESPACE is $MAVEN_NAMESPACE, but the group id is $group. Change it as RELEASING.md describes."
  import_signing_key || fail "GPG_PRIVATE_KEY is not a key. Set it to the output of gpg --armor --export-secret-keys."
  signature_of package.json > /dev/null || fail "Cannot sign. Check GPG_PASSPHRASE, and that the key has not expired."
  is_on_maven_central > /dev/null || fail "Cannot log in to $MAVEN_PORTAL_URL. Check MAVEN_USERNAME and MAVEN_PASSWORD."
}

tag=${1:-v$version}
[ "$tag" = "v$version" ] || fail "The tag is $tag, but package.json has version $version. Delete the tag, and follow RELEASING.md."
grep --quiet --fixed-strings "## [$version] - " CHANGELOG.md ||
  fail "CHANGELOG.md lacks a dated entry for $version. Set the version as RELEASING.md describes."

check_npm
if has_target image; then check_image; fi
if has_target github; then check_github; fi
if has_target maven; then check_maven; fi
echo "Ready to release $package $version to: ${targets[*]}"
