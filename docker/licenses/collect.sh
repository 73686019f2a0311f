#!/bin/sh
# collect.sh LIBS OUTPUT: collects the licenses and notices of the jars in LIBS and of Debian's Java runtime, which jlink
# has written to /opt/java. It runs while the image is built.
set -eu
libs=$1 output=$2
here=$(dirname "$0")

for jar in "$libs"/*.jar; do
  name=$(basename "$jar" .jar)
  artifact=${name%%-[0-9]*}
  folder=$output/jars/$name
  mkdir -p "$folder"
  unzip -Z1 "$jar" | grep -E '^(META-INF/)?[^/]*(LICENSE|NOTICE)[^/]*$' | while read -r file; do
    unzip -p "$jar" "$file" >"$folder/$(basename "$file")"
  done
  if [ -d "$here/$artifact" ]; then cp "$here/$artifact"/* "$folder"; fi
  if grep -q "\"$artifact\": .*Apache-2.0" "$here/jars.json"; then
    ln -s /usr/share/common-licenses/Apache-2.0 "$folder"
  fi
  if [ -z "$(ls "$folder")" ]; then
    echo "$name.jar has no license text. Add it as docker/licenses/README.md describes." >&2
    exit 1
  fi
done

package=openjdk-25-jre-headless
version=$(dpkg-query --show --showformat '${source:Version}' $package)
mkdir "$output/java"
cp "/usr/share/doc/$package/copyright" "$output/java"
ln -s /opt/java/legal /usr/share/common-licenses/GPL-2 "$output/java"
echo "$version" >"$output/java/VERSION"
cat >"$output/java/SOURCE" <<END
/opt/java was made with jlink from the unmodified modules of Debian's package openjdk-25, version $version.
Its source code, with Debian's patches and build scripts, is at https://snapshot.debian.org/package/openjdk-25/$version/
END
