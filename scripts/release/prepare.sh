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
  mv "$release/downloads/maven" "$scratch"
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
  docker save --output "$release/image.tar" "$id"
}

package_chart() {
  cp -R charts/holdfast "$scratch/chart"
  sed --in-place "s|repository: holdfast$|repository: $OCI_NAMESPACE/holdfast|" "$scratch/chart/values.yaml"
  helm package "$scratch/chart" --version "$version" --app-version "$version" --destination "$release/chart"
}

write_notes() {
  cat > "$release/notes.md" << END
See the [changelog]($REPOSITORY_URL/blob/v$version/CHANGELOG.md).

- npm and PyPI: \`$package\`
- Maven: \`$MAVEN_NAMESPACE:holdfast-junit:$version\`
- Image: \`$OCI_NAMESPACE/holdfast:$version\`
- Chart: \`oci://$OCI_NAMESPACE/charts/holdfast\`
- Action: \`${REPOSITORY_URL#*://*/}@v${version%%.*}\`
END
}

mkdir "$release"
collect_downloads "$@"
twine check --strict "$release"/downloads/*.whl
bundle_for_maven_central
build_image
package_chart
write_notes
