# shellcheck shell=bash
# Sourced by the release scripts, which run in the repository's root. RELEASING.md describes their variables.
set -euo pipefail

package=$(jq --raw-output .name package.json)
version=$(jq --raw-output .version package.json)
export package version

# Keys and logins go here, so that none stays on the machine.
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
export GNUPGHOME=$scratch
export REGISTRY_AUTH_FILE=$scratch/registry.json HELM_REGISTRY_CONFIG=$scratch/registry.json

fail() {
  echo "release: $*" >&2
  exit 1
}

# add_target TARGET VARIABLE... adds the target to the release if all of its variables are set, and leaves it out if none is.
add_target() {
  local target=$1 name missing=()
  shift
  for name; do
    [ -n "${!name:-}" ] || missing+=("$name")
  done
  case ${#missing[@]} in
    0) targets+=("$target") ;;
    "$#") ;;
    *) fail "The target $target lacks ${missing[*]}. Set all of its values as RELEASING.md describes, or none to leave it out." ;;
  esac
}

has_target() {
  [[ " ${targets[*]} " == *" $1 "* ]]
}

# The targets, in the order of their uploads. npm is first, because its login cannot be checked in advance. Maven Central is
# last, because it is the only one from which a version can never be withdrawn.
targets=(npm)
add_target pypi PYPI_TOKEN
add_target image OCI_{NAMESPACE,USERNAME,PASSWORD}
add_target github RELEASE_ON_GITHUB
add_target maven MAVEN_{PORTAL_URL,NAMESPACE,DEVELOPER,USERNAME,PASSWORD} GPG_{PRIVATE_KEY,PASSPHRASE}

import_signing_key() {
  gpg --batch --quiet --import <<< "$GPG_PRIVATE_KEY"
}

# Prints the detached signature of a file.
signature_of() {
  gpg --batch --pinentry-mode loopback --passphrase-fd 0 --armor --output - --detach-sign "$1" <<< "$GPG_PASSPHRASE"
}

# Logs in both skopeo and Helm, which share a file.
log_in_to_oci_registry() {
  skopeo login --username "$OCI_USERNAME" --password-stdin "${OCI_NAMESPACE%%/*}" <<< "$OCI_PASSWORD"
}

# portal PATH [CURL_OPTION...] calls the Publisher API of the Central Portal.
portal() {
  local token
  token=$(printf %s "$MAVEN_USERNAME:$MAVEN_PASSWORD" | base64 --wrap 0)
  curl --fail --silent --show-error --header @- "${@:2}" "${MAVEN_PORTAL_URL%/}/api/v1/publisher/$1" \
    <<< "Authorization: Bearer $token"
}

# Prints true or false.
is_on_maven_central() {
  portal "published?namespace=$MAVEN_NAMESPACE&name=holdfast-junit&version=$version" | jq .published
}
