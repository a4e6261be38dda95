# Sourced first by the scripts that start daemons. A fixture's signed log fixes its ports, so the
# script starts again in a network namespace of its own, where they are free. Where the system
# allows none, it uses the machine's loopback.
if [ -z "${COMPAT_ISOLATED:-}" ]; then
  # SIOCSIFFLAGS with IFF_UP: "ip link set lo up" for machines without ip
  up='import fcntl, socket, struct
fcntl.ioctl(socket.socket(), 0x8914, struct.pack("16sH22x", b"lo", 1))'
  for flags in --net "--net --user --map-root-user"; do
    if unshare $flags python3 -c "$up" 2>/dev/null; then
      COMPAT_ISOLATED=1 exec unshare $flags bash -c 'python3 -c "$0" && exec bash "$@"' "$up" "$0" "$@"
    fi
  done
  echo "no network namespace here: the ports in compat/README.md must be free" >&2
fi

# The scripts start Python hundreds of times, so skip launchers such as pyenv and the site packages.
python=$(python3 -c 'import sys; print(sys.executable)') || exit 2
python3() { "$python" -S "$@"; }
