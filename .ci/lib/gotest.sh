# Runs Go tests through internal/testutil/runtests. Tests declare their suites in code.

build_runtests() { GOOS= GOARCH= CGO_ENABLED=0 go build -o "$work/runtests" ./internal/testutil/runtests; }

runtests() { once build_runtests && "$work/runtests" -log "$results/tests.json" "$@"; }

# run_suite SUITE [FLAG...] [PACKAGE...] runs the tests of a suite. It bypasses Go's test
# cache, which does not notice a change of other programs or of files outside the module.
run_suite() { runtests "$1" -count=1 -timeout=4h "${@:2}"; }

# run_alone is run_suite for one test at a time.
run_alone() { runtests -p 1 "$1" -count=1 -timeout=4h -parallel=1 "${@:2}"; }

# run_module DIRECTORY [FLAG...] runs all tests of another module.
run_module() (once build_runtests && cd "$1" && runtests unit -count=1 "${@:2}" ./...)

# with_choir COMMAND... lets the tests of live use the binary that other stages use, too.
with_choir() { once build_choir && CHOIR_TEST_BINARY=$choir "$@"; }

# with_earlier COMMIT COMMAND... also gives them the binary of an earlier release.
with_earlier() {
  once build_earlier "$1" && CHOIR_TEST_OLD=$(earlier_binary "$1") with_choir "${@:2}"
}

# files_with PATTERN PATHSPEC... lists the files that have a matching line, committed or not.
files_with() { git grep --untracked -lE "$1" -- "${@:2}"; }

# packages_of reads names of files and lists their packages.
packages_of() { sed -E 's|^|./|; s|/[^/]*$||' | sort -u; }
