#!/usr/bin/env bash
# prepare.sh RELEASE ARTIFACTS... creates the directory RELEASE, with all that publish.sh uploads. Each of ARTIFACTS is one
# platform's output of `npm run artifacts`. Of a file that all platforms build, the last copy is kept.
source scripts/release/common.sh

release=$(realpath "$1")
shift

collect_downloads() {
  for artifacts; do
    (cd "$artifacts" && sha256sum --check --quiet SHA256SUMS)
    cp -R "$artifacts/." "$release/downloads"
  done
  [ ! -d "$release/downloads/maven" ] || mv "$release/downloads/maven" "$scratch"
  (cd "$release/downloads" && sha256sum holdfast* > SHA256SUMS)
}

# Maven Central requires an address and a developer in each POM, and a signature and two checksums beside each file.
bundle_for_maven_central() (
  cd "$scratch/maven"
  shopt -s globstar
  jq --null-input --raw-output '
    @html "  <url>\(env.REPOSITORY_URL)</url>",
    @html "  <scm><url>\(env.REPOSITORY_URL)</url><connection>scm:git:\(env.REPOSITORY_URL).git</connection></scm>",
    @html "  <developers><developer><name>\(env.MAVEN_DEVELOPER)</name></developer></developers>"' > ../owner.xml
  sed --in-place '/<\/licenses>/r ../owner.xml' ./**/*.pom
  import_signing_key
  for file in ./**/*.{pom,jar}; do
    signature_of "$file" > "$file.asc"
    for hash in md5 sha1; do "${hash}sum" "$file" | awk '{ printf "%s", $1 }' > "$file.$hash"; done
  done
  zip --quiet --recurse-paths --no-dir-entries -0 "$release/maven.zip" .
)

build_image() {
  local id
  id=$(docker build --quiet --file docker/Dockerfile \
    --label "org.opencontainers.image.source=$REPOSITORY_URL" --label "org.opencontainers.image.version=$version" .)
  # No test has run this build of the image, whose base image and Debian packages may be new.
  docker run --rm "$id" cluster --detach --timeout-ms 180000
  docker save --output "$release/image.tar" "$id"
}

package_chart() {
  cp -R charts/holdfast "$scratch/chart"
  sed --in-place "s|repository: holdfast$|repository: $OCI_NAMESPACE/holdfast|" "$scratch/chart/values.yaml"
  helm package "$scratch/chart" --version "$version" --app-version "$version" --destination "$release/chart"
}

release_notes() {
  printf 'See the [changelog](%s).\n\n' "$REPOSITORY_URL/blob/v$version/CHANGELOG.md"
  echo "- npm: \`$package\`"
  echo "- Action: \`${REPOSITORY_URL#*://*/}@v$version\`"
  if has_target pypi; then echo "- PyPI: \`$package\`"; fi
  if has_target maven; then echo "- Maven: \`$MAVEN_NAMESPACE:holdfast-junit:$version\`"; fi
  if has_target image; then
    echo "- Image: \`$OCI_NAMESPACE/holdfast:$version\`"
    echo "- Chart: \`oci://$OCI_NAMESPACE/charts/holdfast\`"
  fi
}

mkdir "$release"
echo "${targets[*]}" > "$release/targets"
collect_downloads "$@"
if has_target pypi; then twine check --strict "$release"/downloads/*.whl; fi
if has_target image; then
  build_image
  package_chart
fi
if has_target github; then release_notes > "$release/notes.md"; fi
if has_target maven; then bundle_for_maven_central; fi
