# Builds what several stages use. Stages call these functions through once.

# The released commits, oldest first. Every later version opens what they stored and offers what
# they offered.
earlier=(9dce6c9 eccf927 60732f94 4fc93bbf 08cc06ab6 9785b198b 310156eba)

choir=$work/choir

# lazy_gc COMMAND... lets compilers and linters spend memory to save time.
lazy_gc() { GOGC=300 GOMEMLIMIT=3GiB "$@"; }

build_choir() { lazy_gc go build -ldflags '-s -w' -o "$choir" ./cmd/choir; }

# for_target OS ARCH COMMAND... runs the go command for another system.
for_target() { GOOS=$1 GOARCH=$2 GOARM=6 "${@:3}"; }

# build_target OS ARCH builds $work/choir-OS-ARCH.
build_target() {
  for_target "$1" "$2" lazy_gc go build -ldflags '-s -w' -o "$work/choir-$1-$2" ./cmd/choir
}

have_commit() {
  git cat-file -e "$1^{commit}" 2>/dev/null && return
  echo "the history lacks commit $1: git fetch --unshallow"
  return 1
}

earlier_binary() { echo "$cache/releases/$(go env GOVERSION)/choir-$1"; }

# extract_earlier COMMIT puts its source in $work/COMMIT.
extract_earlier() {
  have_commit "$1" && mkdir -p "$work/$1" && git archive "$1" | tar x -C "$work/$1"
}

# build_earlier COMMIT builds its binary, unless an earlier run has.
build_earlier() {
  local binary
  binary=$(earlier_binary "$1")
  [ ! -x "$binary" ] || return 0
  once extract_earlier "$1" && mkdir -p "${binary%/*}" &&
    lazy_gc go -C "$work/$1" build -buildvcs=false -ldflags '-s -w' -o choir ./cmd/choir &&
    mv "$work/$1/choir" "$binary"
}

# build_library builds $work/library/libchoir.so.
build_library() {
  need gcc && CGO_ENABLED=1 lazy_gc go build -buildmode=c-shared -ldflags '-s -w' \
    -o "$work/library/libchoir.so" ./cmd/libchoir
}

# build_release NAME makes the files of a release in $work/NAME.
build_release() { lazy_gc go -C tools run ./release --out "$work/$1"; }

# run_demo SEED leaves the demo's files in $work/demo-SEED, and its report in $work/demo-SEED.json.
run_demo() {
  once build_choir &&
    "$choir" demo -o json --seed "$1" --keep "$work/demo-$1" >"$work/demo-$1.json"
}
