# Installs the programs that stages need, where they are missing.

# need PROGRAM... installs what is missing of the programs that install_program knows.
need() {
  local program
  for program; do once install_program "$program" || return 1; done
}

install_program() {
  case $1 in
  gcc) have gcc || apt_install gcc libc6-dev ;;
  browser) have chromium || have google-chrome || apt_install chromium ;;
  systemd) have systemd-analyze || apt_install systemd ;;
  buildah | checkstyle | curl | openssl | python3 | sqlite3 | wrk) have "$1" || apt_install "$1" ;;
  pip) python3 -m pip --version || apt_install python3-pip ;;
  npm) have npm node || apt_install nodejs npm ;;
  python-*) install_environment "${1#python-}" ;;
  encoders) in_python libraries fetch_encoders ;;
  language-model) in_python libraries fetch_language_model ;;
  jdk) have javac || apt_install default-jdk-headless ;;
  maven) have mvn || apt_install maven ;;
  aapt) have aapt2 || apt_install aapt ;;
  qemu) have qemu-aarch64 qemu-arm || apt_install qemu-user ;;
  llvm) have llvm-mc || apt_install llvm ;;
  cortex-m)
    have arm-none-eabi-gcc qemu-system-arm || apt_install gcc-arm-none-eabi qemu-system-arm
    ;;
  wine) have wine x86_64-w64-mingw32-gcc || apt_install wine wine64 gcc-mingw-w64-x86-64-win32 ;;
  promtool) have promtool || unpack_promtool ;;
  proxies) have haproxy nginx || unpack_proxies ;;
  postgres) have_postgres || install_postgres ;;
  linters) install_linters ;;
  *) echo "no rule installs $1" && return 1 ;;
  esac
}

have() {
  local program
  for program; do command -v "$program" || return 1; done
}

# apt_install PACKAGE... waits if another stage is installing.
apt_install() {
  once apt-get update && DEBIAN_FRONTEND=noninteractive \
    apt-get -o DPkg::Lock::Timeout=1800 install -y --no-install-recommends "$@"
}

# unpack_promtool only unpacks the package, because installing it would start a server.
unpack_promtool() {
  once apt-get update && cd "$work" && apt-get download prometheus &&
    dpkg -x prometheus_*.deb prometheus
}

# unpack_proxies likewise only unpacks HAProxy and nginx, with HAProxy's less common libraries.
unpack_proxies() (
  once apt-get update && mkdir -p "$work/proxies" && cd "$work/proxies" || exit 1
  libraries=$(apt-cache depends --important haproxy libopentracing-c-wrapper0 |
    awk '/Depends: lib(lua|opentracing|jemalloc)/ { print $2 }')
  apt-get download haproxy nginx $libraries || exit 1
  for package in *.deb; do dpkg -x "$package" . || exit 1; done
)

# Debian installs PostgreSQL's server programs outside the PATH.
have_postgres() { have psql && { have initdb || compgen -G '/usr/lib/postgresql/*/bin/initdb'; }; }

# install_postgres keeps the package from creating and starting a server. Tests start their own.
install_postgres() (
  settings=/etc/postgresql-common/createcluster.conf
  apt_install postgresql-common && cp "$settings" "$work/createcluster.conf" || exit 1
  trap 'cp "$work/createcluster.conf" "$settings"' EXIT
  echo 'create_main_cluster = false' >>"$settings" && apt_install postgresql
)

ruff=0.17.9 mypy=2.5.0
linters_dir() { echo "$cache/python/ruff-$ruff-mypy-$mypy"; }

# install_linters installs the pinned ruff and mypy.
install_linters() {
  local dir
  dir=$(linters_dir)
  PATH=$dir/bin:$PATH
  [[ $(ruff --version) = "ruff $ruff" && $(mypy --version) = "mypy $mypy "* ]] 2>/dev/null && return
  make_venv "$dir" && "$dir/bin/pip" install -q "ruff==$ruff" "mypy==$mypy"
}
