#!/usr/bin/env bash
# A PyTorch network from the centre becomes a small one that two nodes train and serve; see README.md.
#
#   run.sh DATA_DIR WORK_DIR
#
# Existing teacher.onnx and answers.npy in WORK_DIR are used as they are.
# PORT is the first of three free ports on this machine.
set -euo pipefail
[ $# = 2 ] || { echo "usage: run.sh DATA_DIR WORK_DIR" >&2; exit 2; }
here=$(cd "$(dirname "$0")" && pwd) data=$(cd "$1" && pwd) python=${PYTHON:-python3} port=${PORT:-7460}
mkdir -p "$2" && cd "$2"
schema=$here/images.yaml
step() { printf '\n== %s\n' "$*"; }

# until_says PATTERN COMMAND... repeats a command, for up to two minutes, until its output matches.
until_says() {
  for _ in $(seq 240); do
    [[ $("${@:2}" 2>&1) =~ $1 ]] && return
    sleep 0.5
  done
  echo "${*:2} never said $1; see the logs in $PWD" >&2
  return 1
}

step "the centre trains a teacher"
"$python" "$here/rows.py" "$data" .
[[ -f teacher.onnx && -f answers.npy ]] || "$python" "$here/teacher.py" "$data" teacher.onnx answers.npy

step "choir compresses it"
choir model compress teacher.onnx --schema "$schema" --validation validation.csv --answers answers.npy \
  --public public.csv --out small --force

step "a coordinator and two nodes start"
cluster=$(mktemp -d "$PWD/cluster.XXXX")
export CHOIR_CONTEXT=$cluster/context CHOIR_PASSPHRASE_FILE=$cluster/passphrase
(umask 077 && head -c 24 /dev/urandom | base64 >"$CHOIR_PASSPHRASE_FILE")
trap 'kill $(jobs -p); wait' EXIT
echo "{name: centre, cluster: example, address: '127.0.0.1:$port', dir: centre}" >"$cluster/centre.yaml"
choir coordinator --bootstrap --config "$cluster/centre.yaml" >"$cluster/centre.log" 2>&1 &
until_says '"leader":"centre"' choir cluster status -o json
for n in 1 2; do
  node=$cluster/node$n
  echo "{name: node$n, dir: node$n, http: '127.0.0.1:$((port + n))', variant: float32, poll: 1s}" >"$node.yaml"
  choir token create --out "$node.token"
  choir node --join-file "$node.token" --config "$node.yaml" >"$node.log" 2>&1 &
  until_says "node$n +present" choir cluster nodes
  choir data import --config "$node.yaml" --schema "$schema" "node$n.csv"
done

step "the teacher becomes release 1, and its student release 2"
choir model push teacher.onnx --name fashion --schema "$schema" --validation validation.csv --answers answers.npy \
  --student none
choir model push small/student.safetensors --name fashion --validation validation.csv

step "the nodes train the student further, without Python"
choir job submit "$here/job.yaml"
choir job watch edge
until_says 'model fashion, release 3' choir node status --config "$cluster/node1.yaml"
choir model pull fashion --variant float32 --to served.safetensors --force

step "teacher and served model on the 10,000 test images"
for model in small/float32 served; do
  choir model compress $model.safetensors --validation test.csv --student none --prune 0% -o json >"${model#*/}.json"
done
"$python" "$here/ratios.py" float32.json served.json
