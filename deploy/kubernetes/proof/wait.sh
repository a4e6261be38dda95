# eventually SECONDS COMMAND... repeats the command until it succeeds. It prints the last output.
eventually() {
  local deadline=$((SECONDS + $1)) said -
  set +x
  shift
  until said=$("$@" 2>&1); do
    if ((SECONDS > deadline)); then
      printf 'proof: error: gave up on %s: %s\n' "$*" "$said" >&2
      return 1
    fi
    sleep 1
  done
  [ -z "$said" ] || echo "$said"
}
