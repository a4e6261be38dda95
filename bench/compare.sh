#!/usr/bin/env bash
# Holds our benchmarks against rivals on this machine, in the same minutes: numpy and PyTorch in two processes of one thread
# each, onnxruntime with one thread, and the peak of a core. Ours and theirs take turns; the medians, their ratio and the goal
# make a table. Exit code 1: a goal was missed, a side did not run, or a benchmark of ours allocated.
#
#   bench/compare.sh [-n TURNS] [-d DRIVERS] [WORD...]
#
# Words choose rows that contain one of them, such as train or lstm. TURNS is 3 unless said. DRIVERS is a directory with
# other numpy_loop.py and torch_loop.py that take the same arguments. It needs Go, two cores and micromamba, which installs
# the newest rivals from conda-forge under build/rivals; delete that directory to update them. TORCH_ENV and ORT_ENV name
# existing environments instead. One has PyTorch and NumPy with MKL, the other onnxruntime and NumPy with OpenBLAS. NumPy
# runs in both, and the faster counts.
#
# MODELS adds rows for imported models. It names a directory that the importers' scripts have filled:
# model/internal/importer/testdata/networks.py --full DIR, and model/internal/classic/testdata/make.py DIR/classic --full.
set -u
models=${MODELS:+$(realpath "$MODELS")}
cd "$(dirname "$0")" || exit 2
turns=3 drivers=$PWD
while getopts n:d: option; do
  case $option in
  n) turns=$OPTARG ;;
  d) drivers=$(cd "$OPTARG" && pwd) || exit 2 ;;
  *) exit 2 ;;
  esac
done
shift $((OPTIND - 1))

# name, goal of the ratio, and what runs against it: a driver with its arguments, onnxruntime, or the peak.
# The 2NN runs at the limit of a core. Its goals only guard that speed. They lie within the
# tenth by which runs scatter, so repeat a run that misses them narrowly.
rows='train/2nn/b10     1.9   numpy mlp --batch 10 --rounds 8
train/2nn/b32     1.35  numpy mlp --batch 32 --rounds 8
train/logreg/b10  1.6   numpy logreg --batch 10 --rounds 16
train/logreg/b32  1.5   numpy logreg --batch 32 --rounds 16
train/cnn512/b10  1.6   torch cnn512 --batch 10 --rounds 2 --cohort 10
train/cnn512/b32  1.5   torch cnn512 --batch 32 --rounds 2 --cohort 10
train/lstm/b10    1.3   torch lstm --batch 10 --rounds 2 --cohort 2
train/rec_mlp/b10 6     torch rec_mlp --batch 10 --rounds 3 --cohort 20
train/rec_lstm/b10 6    torch rec_lstm --batch 10 --rounds 3 --cohort 10
gemm/NN/32x200x784 .70  peak
gemm/TN/784x200x10 .50  peak
gemm/NT/32x200x200 .50  peak
predict/purchase  1     onnxruntime
predict/mlp       1     onnxruntime
predict/cnn       1.3   onnxruntime
predict/lstm20    1     onnxruntime
simulate/2nn/b10/cohort50     .65 numpy mlp --batch 10 --rounds 16 --cohort 25
simulate/logreg/b10/cohort50  .7  numpy logreg --batch 10 --rounds 32 --cohort 25
simulate/cnn512/b10/cohort50  .85 torch cnn512 --batch 10 --rounds 2 --cohort 25'
if [ -n "$models" ]; then
  rows+='
predict/imported/mobilenet_v2 .8 onnxruntime mobilenet_v2-legacy
predict/imported/resnet18     .8 onnxruntime resnet18-legacy
predict/trees/xgboost-two      1 onnxruntime classic/xgboost-two
predict/trees/lightgbm-number  1 onnxruntime classic/lightgbm-number
predict/trees/extra-number     1 onnxruntime classic/extra-number'
fi

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# environment DIRECTORY PACKAGE...: installs the packages there, unless it has a Python already.
environment() {
  [ -x "$1/bin/python" ] || micromamba create -q -y --override-channels -c conda-forge -p "$@" >&2
}
rivals=$(dirname "$PWD")/build/rivals
torch_env=${TORCH_ENV:-$rivals/torch} ort_env=${ORT_ENV:-$rivals/onnxruntime}
environment "$torch_env" pytorch-cpu numpy 'libblas=*=*mkl' || exit 2
environment "$ort_env" 'onnxruntime=*=*cpu*' numpy 'libblas=*=*openblas' || exit 2
export CHOIR_BENCH_PYTHON=$ort_env/bin/python OPENBLAS_NUM_THREADS=1 OMP_NUM_THREADS=1 MKL_NUM_THREADS=1

# directory PACKAGE: where its tests expect to run.
directory() {
  case $1 in
  kernel) echo ../internal/kernel ;;
  importer | classic) echo "../model/internal/$1" ;;
  *) echo "../$1" ;;
  esac
}

# benchmark PACKAGE NAME TIME CORES UNIT: the figure before the unit in what a benchmark prints. One that counts
# what it allocates should allocate nothing.
benchmark() {
  local pattern="^Benchmark${2//\//\$/^}\$"
  [ -x "$work/$1" ] || go test -c -o "$work/$1" "$(directory "$1")" >&2 || return
  (cd "$(directory "$1")" && "$work/$1" -test.run - -test.bench "$pattern" -test.benchtime "$3" -test.cpu "$4" 2>>"$work/errors") |
    awk -v unit="$5" -v allocating="$work/allocating" '/^Benchmark/ {
      for (i = 2; i <= NF; i++) {
        if ($i == unit && !found) { print $(i - 1); found = 1 }
        if ($i == "B/op" && $(i - 1) > 0) print $1, $(i - 1), $i >>allocating
      }
    }'
}

# processes ROUND ENVIRONMENT DRIVER ARGUMENTS...: samples a second of two processes together; of a round, half of it in each, the seconds.
processes() {
  local round=$1 python=$2/bin/python driver=$3 k
  shift 3
  for k in 1 2; do
    "$python" "$drivers/${driver}_loop.py" "$@" >"$work/process$k" 2>>"$work/errors" &
  done
  wait
  if $round; then
    cat "$work"/process[12] | grep -o '"s_per_round": *[0-9.]*' | awk '{ sum += $2 } END { if (NR == 2) print sum / 2 }'
  else
    cat "$work"/process[12] | grep -o '"samples_per_s": *[0-9.]*' | awk '{ sum += $2 } END { if (NR == 2) print sum }'
  fi
}

ours() { # of a row
  case $1 in
  train/*) benchmark model "Train/${1#train/}" 2s 2 samples/s ;;
  gemm/*) benchmark kernel "Gemm/${1#gemm/}" 1s 1 GFLOP/s ;;
  predict/imported/*) CHOIR_TEST_MODELS=$models benchmark importer "OneImage/${1##*/}" 1s 1 ns/op ;;
  predict/trees/*) CHOIR_TEST_MODELS=$models benchmark classic "OneRow/${1##*/}" 1s 1 ns/op ;;
  predict/*) benchmark model "Predict/${1#predict/}" 1s 1 ns/op ;;
  simulate/*) benchmark simulate "Simulate/${1#simulate/}" 2s 2 s/round ;;
  esac
}

theirs() { # name, rival, arguments
  local name=$1 round=false fastest=tail
  shift
  [[ $name == simulate/* ]] && round=true fastest=head
  case $1 in
  peak) benchmark kernel Peak 1s 1 GFLOP/s ;;
  onnxruntime)
    if [ $# -gt 1 ]; then
      "$ort_env/bin/python" imported_loop.py "$models/$2.onnx" 2>>"$work/errors"
    else
      benchmark model "Onnxruntime/${name#predict/}" 1x 1 ns/op
    fi
    ;;
  torch) processes $round "$torch_env" "$@" ;;
  numpy) { processes $round "$torch_env" "$@" && processes $round "$ort_env" "$@"; } | sort -g | $fastest -n 1 ;;
  esac
}

median() { sort -g "$1" | awk '{ v[NR] = $1 } END { if (NR) print v[int((NR + 1) / 2)] }'; }

chosen() { # whether a row has one of the words
  local name=$1 word
  shift
  [ $# -eq 0 ] && return 0
  for word in "$@"; do [[ $name == *$word* ]] && return 0; done
  return 1
}

printf '%s, %d turns\n' "$(sed -n 's/^model name[^:]*: //p' /proc/cpuinfo | head -n 1)" "$turns"
"$torch_env/bin/python" versions.py torch numpy && "$ort_env/bin/python" versions.py onnxruntime numpy || exit 2
printf '%-30s %-12s %14s %14s %7s %6s\n' row rival ours theirs ratio goal
missed=0
while read -r name goal rival arguments; do
  chosen "$name" "$@" || continue
  : >"$work/ours"
  : >"$work/theirs"
  for ((turn = 0; turn < turns; turn++)); do
    ours "$name" </dev/null >>"$work/ours"
    theirs "$name" "$rival" $arguments </dev/null >>"$work/theirs"
  done
  awk -v name="$name" -v rival="$rival" -v goal="$goal" -v a="$(median "$work/ours")" -v b="$(median "$work/theirs")" 'BEGIN {
    if (a == "" || b == "") {
      printf "%-30s %-12s %14s %14s %7s %6s  did not run\n", name, rival, a == "" ? "-" : a, b == "" ? "-" : b, "-", goal
      exit 1
    }
    # Times of a prediction: ours into theirs. Of a round: what part of theirs ours is, which may be at most the goal.
    part = name ~ /^simulate/
    ratio = name ~ /^predict/ ? b / a : a / b
    missed = part ? ratio > goal : ratio < goal
    form = part ? "%-30s %-12s %14.4f %14.4f %7.2f %6s%s\n" : "%-30s %-12s %14.1f %14.1f %7.2f %6s%s\n"
    printf form, name, rival, a, b, ratio, (part ? "<=" : "") goal, missed ? "  missed" : ""
    exit missed
  }' || missed=1
done <<<"$rows"
cat "$work/errors" >&2
if [ -s "$work/allocating" ]; then
  printf 'allocates, want 0:\n%s\n' "$(cat "$work/allocating")"
  missed=1
fi
exit $missed
