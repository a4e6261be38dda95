# Sourced by the scripts that start the nodes of a fixture with choir node.

# lapsed NODE LOG HEALTH-PORT waits until a starting node is ready or logs that its certificate is
# too old to renew. It succeeds only in the second case, in which the node needs a new token.
lapsed() {
  local end=$((SECONDS + 180))
  until grep -qs "the certificate of node $1 expired" "$2"; do
    if curl -sf "localhost:$3/readyz" >/dev/null || [ $SECONDS -ge $end ]; then return 1; fi
    sleep .2
  done
}
