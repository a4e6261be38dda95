#!/usr/bin/env bash
# Lists what a Go program written against an earlier commit can no longer use: api.sh [COMMIT]
# Exit code 1 if there is anything, or if the comparison fails. APIDIFF names an apidiff to use in place of the pinned one.
# API_CACHE names a directory that keeps the exported names of each commit, and API_NOW a file that keeps those of this tree.
set -euo pipefail
cd "$(dirname "$0")/.."
commit=${1:-9dce6c9}
module=$(go list -m)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

apidiff=${APIDIFF:-$work/apidiff}
[ -n "${APIDIFF:-}" ] || go -C tools build -o "$apidiff" golang.org/x/exp/cmd/apidiff

names=${API_CACHE:-$work}/$(git rev-parse "$commit^{commit}")-$(git hash-object "$apidiff" | cut -c1-8).api
if [ ! -s "$names" ]; then
  mkdir -p "$work/earlier" "${names%/*}"
  git archive "$commit" | tar x -C "$work/earlier"
  (cd "$work/earlier" && "$apidiff" -m -w "$work/earlier.api" "$module")
  cp "$work/earlier.api" "$names.$$"
  mv "$names.$$" "$names"
fi
now=${API_NOW:-$work/now.api}
if [ ! -s "$now" ]; then
  go list -export ./... >/dev/null # apidiff lists nothing for a tree that does not compile
  "$apidiff" -m -w "$work/new.api" "$module"
  mv "$work/new.api" "$now"
fi
"$apidiff" -m -incompatible "$names" "$now" >"$work/changes" 2>"$work/said" || { cat "$work/said" >&2; exit 1; }

# A type that moved to another package and left an alias is the same type. Without the packages' paths, both sides of its
# line are equal. The root package of the releases had only tests, so no program could import it.
sed -E -e "s#$module/[A-Za-z0-9_/]+\.##g" -e '/: changed from (.*) to \1$/d' \
  -e "\#^- package $module: removed\$#d" "$work/changes" >"$work/changed"

# removed.txt lists the names that were deleted on purpose. A name must match as a whole, and be gone rather than changed.
sed -E -e '/^(#|$)/d' -e 's/.*/- &: removed/' compat/removed.txt >"$work/allowed"
grep -vxFf "$work/allowed" "$work/changed" >"$work/gone" || [ $? = 1 ]

if [ -s "$work/gone" ]; then
  cat "$work/gone"
  echo "$(grep -c '^- ' "$work/gone") exported names of $commit changed or are gone"
  exit 1
fi
echo "every exported name of $commit is still there, unchanged, or listed in compat/removed.txt"
