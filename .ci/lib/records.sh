# Remembers when each stage last passed. All checkouts share the directory $records:
#
#   NAME          one line: the commit, the duration in seconds, the Unix time, and the digest of
#                 the inputs. A + after the commit means that there were uncommitted changes.
#   NAME.skipped  the tests that this pass skipped
#   NAME.failed   the duration of a failed run since then

# digest_of_inputs covers the files of the checkout, the version of Go, and choir's variables.
digest_of_inputs() {
  local index tree
  # With a copy of the index, git reads only the files that have changed.
  index=$(mktemp "$work/index.XXXXXX") && cp -p "$(git rev-parse --git-path index)" "$index" &&
    tree=$(export GIT_INDEX_FILE=$index && git add -A && git write-tree) || return 1
  {
    echo "$tree"
    go version
    echo "$given_libraries"
    env | grep '^CHOIR_' | sort
  } | git hash-object --stdin
}

current_commit() {
  echo "$(git rev-parse --short=10 HEAD)$([ -z "$(git status --porcelain)" ] || echo +)"
}

# record_pass STAGE SECONDS
record_pass() {
  local commit=$head digest=$inputs
  # After an edit during the run, nobody knows which version of the files was tested.
  [ "$(digest_of_inputs)" = "$inputs" ] || commit=${head%+}+ digest=unknown
  echo "$commit $2 $(date +%s) $digest" >"$records/$1" && rm -f "$records/$1.failed"
}

# record_failure STAGE SECONDS
record_failure() { echo "$2" >"$records/$1.failed"; }

# expected_seconds STAGE prints 0 for a stage that has never run.
expected_seconds() { recorded "$1" seconds || grep -sxE '[0-9]+' "$records/$1.failed" || echo 0; }

# recorded STAGE FIELD fails if the stage has never passed, or if its record is damaged.
recorded() {
  local line commit seconds time digest
  line=$(grep -sxE '[0-9a-f]+\+? [0-9]+ [0-9]+ [0-9a-z]+' "$records/$1") &&
    read -r commit seconds time digest <<<"$line" && echo "${!2}"
}

# is_current STAGE succeeds if the stage's last run passed with the present inputs.
is_current() { [[ ! -e $records/$1.failed && $(recorded "$1" digest) = "$inputs" ]]; }

# commits_since_pass STAGE fails if this clone has no commit on which the stage passed.
commits_since_pass() {
  local commit
  commit=$(recorded "$1" commit) && git rev-list --count "${commit%+}...HEAD" -- 2>/dev/null
}

# stalest_first STAGE... sorts stages: first those that have never run, then those that failed, and
# then by the number of commits and the time since they passed. Thus a long stage that keeps failing
# does not keep others from their first run.
stalest_first() {
  local stage rank commits
  for stage; do
    rank=2
    commits=$(commits_since_pass "$stage") || rank=0 commits=0
    [ ! -e "$records/$stage.failed" ] || rank=1
    echo "$rank $commits $(recorded "$stage" time || echo 0) $stage"
  done | sort -s -k1,1n -k2,2nr -k3,3n | cut -d ' ' -f 4
}

minutes_and_seconds() { printf '%dm%02ds\n' $(($1 / 60)) $(($1 % 60)); }

# print_records STAGE... prints a table, with the sum of the known durations.
print_records() {
  local row='%-16s %8s  %-11s  %s\n' stage seconds duration total=0
  printf "$row" STAGE DURATION 'LAST PASSED' STATE
  for stage; do
    duration=-
    if seconds=$(recorded "$stage" seconds); then
      duration=$(minutes_and_seconds "$seconds") total=$((total + seconds))
    fi
    printf "$row" "$stage" "$duration" "$(recorded "$stage" commit || echo -)" "$(state_of "$stage")"
  done
  printf '%-16s %8s\n' sum "$(minutes_and_seconds $total)"
}

state_of() {
  local commits
  if [ -e "$records/$1.failed" ]; then
    echo failed
  elif is_current "$1"; then
    echo current
  elif ! recorded "$1" commit >/dev/null; then
    echo 'never passed'
  else
    commits=$(commits_since_pass "$1")
    case $commits in
    '') echo 'stale: the commit is not in this clone' ;;
    0) echo 'stale: files or settings changed' ;;
    1) echo 'stale by 1 commit' ;;
    *) echo "stale by $commits commits" ;;
    esac
  fi
}
