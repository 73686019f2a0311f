#!/usr/bin/env bash
# publish.sh RELEASE uploads the output of prepare.sh. Each target skips what is already published, so that a failed release
# can be run again.
source scripts/release/common.sh

release=$(realpath "$1")

skip() {
  echo "Already published: $1"
}

# npm logs in by itself, as a trusted publisher.
publish_npm() {
  if npm view "$package@$version" version &> /dev/null; then
    skip "the npm package"
  else
    npm publish --loglevel warn "$release/downloads/$package-$version.tgz"
  fi
}

publish_pypi() {
  local wheel platform
  for wheel in "$release"/downloads/*.whl; do
    platform=$(basename "${wheel##*-}" .whl)
    # twine's --skip-existing rejects every index but PyPI itself, so it could not be rehearsed.
    if pip download --no-deps --platform "$platform" --dest "$scratch" "$package==$version" &> /dev/null; then
      skip "the wheel for $platform"
    else
      TWINE_USERNAME=__token__ TWINE_PASSWORD=$PYPI_TOKEN twine upload --non-interactive --disable-progress-bar "$wheel"
    fi
  done
}

publish_image() {
  log_in_to_oci_registry
  push_image
  push_chart
}

push_image() {
  local image=docker://$OCI_NAMESPACE/holdfast
  if skopeo inspect --raw "$image:$version" &> /dev/null; then
    skip "the image"
  else
    # The policy is about the signatures of the source, which is our own build.
    skopeo copy --insecure-policy "docker-archive:$release/image.tar" "$image:$version"
  fi
  skopeo copy --insecure-policy "$image:$version" "$image:latest"
}

push_chart() {
  local charts=oci://$OCI_NAMESPACE/charts
  if helm show chart "$charts/holdfast" --version "$version" &> /dev/null; then
    skip "the chart"
  else
    helm push "$release/chart/holdfast-$version.tgz" "$charts"
  fi
}

# The release stays a draft until it has all of its files.
publish_github() {
  local tag=v$version is_draft
  is_draft=$(gh release view "$tag" --json isDraft --jq .isDraft) ||
    gh release create "$tag" --draft --verify-tag --title "Holdfast $version" --notes-file "$release/notes.md"
  if [ "$is_draft" = false ]; then
    skip "the GitHub release"
  else
    gh release upload "$tag" --clobber "$release"/downloads/*
    gh release edit "$tag" --draft=false
  fi
}

# The jars were built and tested on several machines, so they go up as one bundle, and not through `mvn deploy`.
publish_maven() {
  local is_published id status
  is_published=$(is_on_maven_central)
  if [ "$is_published" = true ]; then
    skip "the Maven artifacts"
    return
  fi
  id=$(portal "upload?name=holdfast-$version&publishingType=AUTOMATIC" --form "bundle=@$release/maven.zip")
  while true; do
    status=$(portal "status?id=$id" --request POST --retry 5)
    case $(jq --raw-output .deploymentState <<< "$status") in
      PUBLISHED) return ;;
      FAILED) fail "The Central Portal rejected the bundle: $(jq .errors <<< "$status")" ;;
      *) sleep 10 ;;
    esac
  done
}

prepared=$(< "$release/targets")
[ "$prepared" = "${targets[*]}" ] ||
  fail "The trial was for the targets \"$prepared\", but \"${targets[*]}\" are configured now. Run the trial again."
for target in "${targets[@]}"; do
  echo "Publishing $version: $target"
  "publish_$target"
done
