#!/usr/bin/env bash
# Checks that programs which follow the documentation of a release still compile: api.sh COMMIT
# Exit code 1 if a name in api.txt has changed or is gone, or if an example no longer compiles.
# APIDIFF names an apidiff to use in place of the pinned one. API_CACHE names a directory that keeps
# the exported names of each commit.
set -euo pipefail
cd "$(dirname "$0")/.."
commit=${1:?usage: api.sh COMMIT}
module=$(go list -m)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

apidiff=${APIDIFF:-$work/apidiff}
[ -n "${APIDIFF:-}" ] || go -C tools build -o "$apidiff" golang.org/x/exp/cmd/apidiff
mkdir "$work/earlier"
git archive "$commit" | tar x -C "$work/earlier"

names=${API_CACHE:-$work}/$(git rev-parse "$commit^{commit}")
names+=-$(git hash-object "$apidiff" | cut -c1-8).api
if [ ! -s "$names" ]; then
  mkdir -p "${names%/*}"
  (cd "$work/earlier" && "$apidiff" -m -w "$work/earlier.api" "$module")
  cp "$work/earlier.api" "$names.$$"
  mv "$names.$$" "$names"
fi
go list -export ./... >/dev/null # apidiff lists nothing for a tree that does not compile
"$apidiff" -m -w "$work/now.api" "$module"
"$apidiff" -m -incompatible "$names" "$work/now.api" >"$work/changes" 2>"$work/said" ||
  { cat "$work/said" >&2; exit 1; }

# A type that has moved to another package is the same type. Without the packages' paths, both sides
# of its line are equal.
sed -E -e "s#$module/[A-Za-z0-9_/]+\.##g" -e '/: changed from (.*) to \1$/d' \
  -e "s#^- package $module/#- ./#" "$work/changes" >"$work/changed"

# apidiff prints lines such as "- ./node.(*Node).Close: removed".
awk 'NR == FNR { promised[$1]; sub(/\..*/, "", $1); promised[$1]; next }
  { name = $2; gsub(/^\.\/|[(*):,]/, "", name); owner = name; sub(/\.[^.]*$/, "", owner) }
  name in promised || (owner ".*") in promised' compat/api.txt "$work/changed" >"$work/broken"
if [ -s "$work/broken" ]; then
  cat "$work/broken"
  echo "promised names of $commit have changed or are gone"
  exit 1
fi

# The release's examples compile as a module of their own, so they can import only public packages.
programs=$work/programs
mkdir "$programs"
cp -r "$work/earlier/examples" "$programs"
find "$programs" -name '*_test.go' -delete
for package in $(sed -E '/^#|internal\//d; s/\..*//' compat/api.txt | sort -u); do
  [ -f "$work/earlier/$package/example_test.go" ] || continue
  mkdir -p "$programs/$package"
  cp "$work/earlier/$package/example_test.go" "$programs/$package/example.go"
done
cp go.mod go.sum "$programs"
go -C "$programs" mod edit -module programs -require "$module@v0.0.0" -replace "$module=$PWD"
go -C "$programs" build -buildvcs=false ./...
echo "the promised names of $commit are unchanged, and its examples compile"
