#!/usr/bin/env bash
# Checks that the peers of a release before version 7 are refused with a message that says what to
# upgrade, and that they work again once they are upgraded: refused.sh OLD-BINARY NEW-BINARY
set -u
[ $# = 2 ] || { echo "usage: refused.sh OLD-BINARY NEW-BINARY" >&2; exit 2; }
here=$(dirname "$(readlink -f "$0")")
. "$here/isolate.sh"
old=$(readlink -f "$1")
new=$(readlink -f "$2")
choir=$old
. "$here/federation.sh"

# says PATTERN COMMAND... succeeds if the command prints the pattern, even if the command fails.
says() { "${@:2}" >said 2>&1; tr -s ' \n' ' ' <said | grep -Eo -e "$1" || { cat said; false; }; }

coordinator() { start "c$1" coordinator --config "c$1.yaml"; }
node() { start "n$1" node --config "n$1.yaml"; }

# trains RELEASE NODES adds a round, in which that many nodes must take part.
trains() {
  trains_on purchase "$1" && pick "j['rounds'][-1]['accepted'] == $2" operator job show purchase
}

# found creates three coordinators and three nodes with the old binary, and releases a model.
found() {
  local i
  bootstrap || return
  for i in 2 3; do
    sed "s/c1/c$i/; s/631/63$i/" c1.yaml >"c$i.yaml"
    "$old" token create --role coordinator --out "c$i.token" || return
    start "c$i" coordinator --join "c$i.token" --config "c$i.yaml"
    soon says "c$i" "$old" cluster joins && "$old" cluster approve "c$i" --root-key root.key &&
      ready "963$i" || return
  done
  for i in 1 2 3; do
    configure $i && enrol $i && generate $i || return
  done
  # Updates are plain by default in these releases, and the first two have no key for it.
  train purchase 'schema: shop.yaml' 'minimum_cohort: 2' 'rounds: 2' 'student_rows: 300' \
    'architecture: {name: mlp, hidden: [4]}' 'privacy: {}'
}

check "the old federation" found
[ ${#failures[@]} = 0 ] || { report; exit 1; }

# The coordinators are old.
check "a new command refuses them" refused 'upgrade.*coordinators' "$new" job list
stop_last
choir=$new node 3
check "a new node refuses them" soon says 'upgrade.*coordinators' cat n3.log
stop

# One old coordinator is needed for the majority.
choir=$new
coordinator 1
choir=$old coordinator 2
check "the federation waits for it" soon refused 'upgrade.*coordinators' "$new" job list
check "the status names it" soon says 'upgrade choir on[a-z :]* c2' "$new" status
stop_last

# Two coordinators are new, and the third is missing. Node n1 is old.
coordinator 2
check "a majority adopts the floor" soon pick "j['protocol'] >= 7" operator cluster status
node 2
node 3
choir=$old node 1
check "the status names the old node" soon says 'n1: choir is too old' "$new" status
check "the new nodes train without it" trains 2 2
stop_last

# The third coordinator returns with the old binary.
choir=$old coordinator 3
# The status can name it only while it responds, and it stops when it meets the newer log.
advice() { cat c3.log && "$new" status; }
check "the old coordinator is refused" soon says 'upgrade choir on c3|newer version' advice
check "the others train on" trains 3 2
stop_last
coordinator 3
check "once upgraded, it rejoins" ready 9633
check "all three use the newest protocol" \
  soon pick "j['protocol'] == $(pick "j['protocol']" operator version)" operator cluster status

# An old node logs only the last coordinator's error, so all coordinators must be running.
choir=$old node 1
check "the old node is told" soon says 'upgrade choir on the node' cat n1.log
stop_last
node 1
check "once upgraded, it is present" soon pick "[n for n in j['nodes'] if n['name'] == 'n1'
  and n['state'] == 'present' and n['protocol'] >= 7]" operator cluster nodes
check "and trains" trains 4 3
report
