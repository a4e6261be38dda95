# Environments with Python's libraries.

# The sections of .ci/requirements.txt. A variable may name a Python that already has a section's
# libraries. Only the stages python, graphs, encoders and language use it.
environments=(libraries flower oldest-flower mlflow)
python=python$(<.python-version) # onnxruntime and h5py have no build for a later one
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

python_of() { given_python "$1" | grep . || echo "$(environment_dir "$1")/bin/python"; }

# environment_dir ENVIRONMENT prints a directory that changes with the pins and with Python.
environment_dir() {
  echo "$cache/python/$1-$({ pins "$1" && "$python" -VV; } | git hash-object --stdin | cut -c1-12)"
}

# pins ENVIRONMENT prints its section, and main_pins the part above its dependencies.
pins() { awk -v name="$1" '/^## / { on = $2 == name; next } on && NF' .ci/requirements.txt; }
main_pins() { pins "$1" | sed '/^# dependencies/,$d'; }

# make_venv DIRECTORY makes an environment that has pip.
make_venv() {
  have "$python" || { echo "install $python with its module venv" && return 1; }
  "$python" -m venv --clear "$1"
}

# pip_into DIRECTORY ARGUMENT... makes an environment and installs into it. Python compiles only
# the modules that a test imports, which are few of all.
pip_into() {
  once make_venv "$work/pip" && "$work/pip/bin/python" -m venv --clear --without-pip "$1" &&
    "$work/pip/bin/pip" --python "$1/bin/python" install -q --no-compile --no-cache-dir \
      --only-binary :all: "${@:2}"
}

# install_environment ENVIRONMENT installs its pins, unless an earlier run has. LightGBM needs the
# OpenMP of gcc.
install_environment() {
  local dir
  need gcc python3 || return 1
  dir=$(environment_dir "$1")
  [[ -n $(given_python "$1") || -f $dir/installed ]] ||
    { pip_into "$dir" --no-deps $(pins "$1" | grep -v '^#') && touch "$dir/installed"; }
}

# in_python ENVIRONMENT COMMAND... runs a command whose python3 and CHOIR_PYTHON have the libraries.
in_python() (
  need "python-$1" || exit 1
  CHOIR_PYTHON=$(command -v "$(python_of "$1")") || { echo "no Python: $(python_of "$1")"; exit 1; }
  [[ $CHOIR_PYTHON = /* ]] || CHOIR_PYTHON=$PWD/$CHOIR_PYTHON
  export CHOIR_PYTHON PATH=${CHOIR_PYTHON%/*}:$PATH
  export OMP_NUM_THREADS=1 OPENBLAS_NUM_THREADS=1 HF_HUB_OFFLINE=1 HF_HUB_DISABLE_TELEMETRY=1
  export FLWR_TELEMETRY_ENABLED=0 FLWR_DISABLE_UPDATE_CHECK=1
  unset PYTHONDONTWRITEBYTECODE # or each process would compile PyTorch again
  "${@:2}"
)

# fetch_encoders downloads the pretrained encoders into the hub's cache, as the HF_* variables say.
given_offline=${HF_HUB_OFFLINE:-0}
fetch_encoders() {
  HF_HUB_OFFLINE=$given_offline "$CHOIR_PYTHON" internal/textencoder/testdata/published.py fetch
}

# fetch_language_model does the same for the base model of docs/how-to/language-models.md.
fetch_language_model() {
  HF_HUB_OFFLINE=$given_offline "$CHOIR_PYTHON" -c 'import huggingface_hub as h
h.snapshot_download("HuggingFaceTB/SmolLM2-135M-Instruct",
                    allow_patterns=["*.json", "*.safetensors", "*.txt", "*.jinja"])'
}
