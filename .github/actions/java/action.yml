name: Java
description: Puts Java 25 and Maven 3.10 on the PATH

runs:
  using: composite
  steps:
    - uses: actions/setup-java@d1374f8ac74474200d16ef8ecee22c7ae7a51880 # v6.3.0
      with:
        distribution: temurin
        java-version: "25"
    # The runner's own Maven, of whichever version, downloads the one that the builds need.
    - shell: bash
      working-directory: ${{ runner.temp }}
      run: |
        version=3.10.3
        mvn --batch-mode --quiet dependency:copy "-Dartifact=org.apache.maven:apache-maven:$version:tar.gz:bin" -DoutputDirectory=.
        tar -xzf "apache-maven-$version-bin.tar.gz"
        echo "$PWD/apache-maven-$version/bin" >> "$GITHUB_PATH"
