# The linters that both the short check and the stages lint and scripts run.

# formatted FILE...
formatted() {
  local files
  files=$(gofmt -l "$@") || return 1
  [ -z "$files" ] || { printf 'not formatted:\n%s\n' "$files"; return 1; }
}

tidy() {
  local module
  for module in . tools tools/promrules tools/kubeobjects internal/kernel/gen; do
    go -C "$module" mod tidy -diff || return 1
  done
}

# generated regenerates the wire's code and the kernels' assembly in a copy, and compares.
generated() {
  local copy=$work/generated
  mkdir -p "$copy/internal" && cp -r proto tools go.mod "$copy" &&
    cp -r internal/kernel "$copy/internal" &&
    (cd "$copy" && go generate ./proto/... && go -C internal/kernel/gen run . ..) &&
    diff -r proto "$copy/proto" && diff -r internal/kernel "$copy/internal/kernel"
}

# Python files that this commit already had are not checked. A new release does not move it.
unchecked_until=eccf927

# check_python PATHSPEC... lints the Python files, and type-checks those that are not tests. Scripts
# are checked one by one, because several have the same name.
check_python() {
  local file added files=() code=0
  local types=(mypy --cache-dir "$state/mypy" --disallow-untyped-defs --ignore-missing-imports
    --no-site-packages)
  need linters && have_commit $unchecked_until || return 1
  PATH=$(linters_dir)/bin:$PATH
  added=$(git diff --name-only --no-renames --diff-filter=A $unchecked_until -- "$@" &&
    git ls-files --others --exclude-standard -- "$@") || return 1
  # The package's first module is the old file examples/trainer/choir.py.
  for file in $added; do [ "$file" = python/choir/__init__.py ] || files+=("$file"); done
  [ ${#files[@]} = 0 ] ||
    ruff check --no-cache --isolated --select E,F,W,B,I,UP --target-version py314 \
      --line-length 120 "${files[@]}" || code=1
  "${types[@]}" python/choir || code=1
  for file in "${files[@]}"; do
    case $file in
    python/choir/* | */test_*.py | *_test.py) ;;
    *) MYPYPATH=python "${types[@]}" "$file" || code=1 ;;
    esac
  done
  return $code
}

check_javascript() { need npm && web/lint/run; }

# check_java applies Google's style, whose violations are only warnings to checkstyle.
check_java() {
  local report
  need checkstyle || return 1
  report=$(checkstyle -c /google_checks.xml $(files_with '' '*.java')) &&
    [[ $report != *'[WARN]'* ]] || { echo "$report"; return 1; }
}
