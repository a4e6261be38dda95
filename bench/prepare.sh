# Functions for the benchmarks that compare choir with Python programs. Each takes the benchmark's
# directory, works in build/NAME, and prints a path.

build_dir() { realpath -m "$1/../../build/${1##*/}"; }

# python_for DIR installs DIR/requirements.txt.
python_for() {
  local venv
  venv=$(build_dir "$1")/venv
  if ! cmp -s "$1/requirements.txt" "$venv/installed.txt"; then
    "python$(<"$1/../../.python-version")" -m venv --clear "$venv" || exit 2
    "$venv/bin/pip" install -q --disable-pip-version-check -r "$1/requirements.txt" >&2 || exit 2
    cp "$1/requirements.txt" "$venv/installed.txt"
  fi
  echo "$venv/bin/python"
}

# choir_for DIR builds this checkout, unless CHOIR names a binary.
choir_for() {
  local binary=${CHOIR:-}
  if [ -z "$binary" ]; then
    binary=$(build_dir "$1")/choir
    CGO_ENABLED=0 go -C "$1/../.." build -trimpath -o "$binary" ./cmd/choir || exit 2
  fi
  realpath -e "$binary" || exit 2
}
