# Environments with Python's libraries, and the Go tests that need them.

# The sections of .ci/requirements.txt. A variable may name a Python that already has a section's
# libraries. Only the stages python and encoders use it.
environments=(libraries flower oldest-flower mlflow)
given_libraries=${CHOIR_PYTHON:-}
unset CHOIR_PYTHON

given_python() {
  case $1 in
  libraries) echo "$given_libraries" ;;
  flower) echo "${CHOIR_FLOWER:-}" ;;
  oldest-flower) echo "${CHOIR_OLDEST_FLOWER:-}" ;;
  mlflow) echo "${CHOIR_MLFLOW:-}" ;;
  esac
}

python_of() { given_python "$1" | grep . || echo "$work/python-$1/bin/python"; }

# pins ENVIRONMENT prints its section, and main_pins the part above its dependencies.
pins() { awk -v name="$1" '/^## / { on = $2 == name; next } on && NF' .ci/requirements.txt; }
main_pins() { pins "$1" | sed '/^# dependencies/,$d'; }

# make_venv DIRECTORY makes an environment that has pip.
make_venv() {
  need python3 || return 1
  python3 -m venv --clear "$1" ||
    { apt_install python3-venv && /usr/bin/python3 -m venv --clear "$1"; }
}

# pip_into DIRECTORY ARGUMENT... makes an environment and installs into it. Python compiles only
# the modules that a test imports, which are few of all.
pip_into() {
  once make_venv "$work/pip" && "$work/pip/bin/python" -m venv --clear --without-pip "$1" &&
    "$work/pip/bin/pip" --python "$1/bin/python" install -q --no-compile --no-cache-dir \
      --only-binary :all: "${@:2}"
}

# install_environment ENVIRONMENT installs its pins. LightGBM needs the OpenMP of gcc.
install_environment() {
  need gcc || return 1
  [ -n "$(given_python "$1")" ] ||
    pip_into "$work/python-$1" --no-deps $(pins "$1" | grep -v '^#')
}

# in_python ENVIRONMENT COMMAND... runs a command whose python3 and CHOIR_PYTHON have the libraries.
in_python() (
  need "python-$1" || exit 1
  CHOIR_PYTHON=$(command -v "$(python_of "$1")") || { echo "no Python: $(python_of "$1")"; exit 1; }
  [[ $CHOIR_PYTHON = /* ]] || CHOIR_PYTHON=$PWD/$CHOIR_PYTHON
  export CHOIR_PYTHON PATH=${CHOIR_PYTHON%/*}:$PATH CHOIR_PYTHON_REQUIRED=1
  export OMP_NUM_THREADS=1 OPENBLAS_NUM_THREADS=1 HF_HUB_OFFLINE=1 HF_HUB_DISABLE_TELEMETRY=1
  export FLWR_TELEMETRY_ENABLED=0 FLWR_DISABLE_UPDATE_CHECK=1
  unset PYTHONDONTWRITEBYTECODE # or each process would compile PyTorch again
  "${@:2}"
)

# fetch_encoders downloads the pretrained encoders into the hub's cache, as the HF_* variables say.
given_offline=${HF_HUB_OFFLINE:-0}
fetch_encoders() {
  HF_HUB_OFFLINE=$given_offline "$CHOIR_PYTHON" internal/encoder/testdata/published.py fetch
}

# python_tests [ENVIRONMENT] prints the pattern of the tests that need more than Python's standard
# library, which they call "json": all, or those of one environment. Such a test asks for its
# libraries in its own body; otherwise it fails in the stage tests.
python_tests() {
  local asks='(python[.](With|Trainer|Packaged)|withTrainer)[(]'
  files_with "$asks" '*_test.go' | xargs awk -F '[ (]' -v asks="$asks" -v want="${1:-}" '
    FNR == 1 || /^func / { name = /^func Test/ ? $2 : "" }
    { needs = /"flwr"/ ? "flower" : /"mlflow"/ ? "mlflow" : "libraries" }
    name && $0 ~ asks && !/"json"/ && (!want || want ~ needs) { print name }
  ' | sort -u | paste -sd '|' - | grep .
}
