#!/bin/sh
# Starts Holdfast on the Node runtime that comes with it. The application under test inherits the environment, so this
# script leaves PATH alone.

# Prints the directory that holds bin and runtime. macOS before 12.3 has no `readlink -f`.
engine_directory() (
  case $0 in
    /*) script=$0 ;;
    *) script=./$0 ;;
  esac
  while [ -L "$script" ]; do
    target=$(readlink "$script") || exit
    case $target in
      /*) script=$target ;;
      *) script=${script%/*}/$target ;;
    esac
  done
  cd -P "${script%/*}/.." && pwd -P
)

this_platform() {
  case $(uname -sm) in
    "Linux x86_64") echo linux-x64 ;;
    "Linux aarch64") echo linux-arm64 ;;
    "Darwin x86_64") echo darwin-x64 ;;
    "Darwin arm64") echo darwin-arm64 ;;
    *) return 1 ;;
  esac
}

# Prints why the runtime in the engine directory $1 does not start.
diagnose() (
  built_for=@PLATFORM@
  if [ ! -f "$1/runtime/node" ]; then
    echo "$1/runtime/node is missing; keep the extracted directory whole, and link to bin/holdfast instead of copying it."
  elif ! platform=$(this_platform); then
    echo "There is no build for $(uname -sm); use Linux or macOS on x64 or arm64 (on Windows, WSL)."
  elif ldd --version 2>&1 | grep -q musl; then
    echo "This build needs glibc, but this system has musl (as Alpine does); use a glibc system such as Debian, or Holdfast's npm package."
  elif [ "$platform" != "$built_for" ]; then
    echo "This build is for $built_for, but this machine is $platform; use the build for $platform."
  elif [ ! -x "$1/runtime/node" ]; then
    echo "$1/runtime/node is not executable; run chmod +x on it, or move Holdfast off a file system that is mounted noexec."
  elif ldd "$1/runtime/node" 2>&1 | grep -q 'libatomic.*not found'; then
    echo "The bundled Node runtime needs libatomic.so.1; install the package libatomic1 (Debian, Ubuntu) or libatomic (Fedora, RHEL)."
  else
    echo "The bundled Node runtime does not start ($("$1/runtime/node" --version 2>&1 | head -n 1)); use Holdfast's npm package with a Node that does."
  fi
)

holdfast_engine=$(engine_directory) || exit

# Trying the runtime takes milliseconds. Unlike a comparison of platforms, it lets emulators such as Rosetta work.
if ! "$holdfast_engine/runtime/node" --version > /dev/null 2>&1; then
  printf 'holdfast: %s\n' "$(diagnose "$holdfast_engine")" >&2
  exit 1
fi

# The command lines that Holdfast prints, such as the one that replays a run, must work when they are pasted.
if ! command -v holdfast > /dev/null; then
  export HOLDFAST_COMMAND="${HOLDFAST_COMMAND:-$0}"
fi

exec "$holdfast_engine/runtime/node" "$holdfast_engine/package/bin/holdfast" "$@"
