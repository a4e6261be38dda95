. "$proof/cgroups.sh"

# private DIR gives a new mount namespace its own /run, /var/lib and /var/log, and makes the host's
# kernel settings read-only in it.
private() {
  local dir setting file
  mount -t tmpfs tmpfs /run
  for dir in var/lib var/log var/cache; do
    mkdir -p "$1/$dir"
    mount --bind "$1/$dir" /$dir
  done
  # A read-only mount of this network namespace's own sysfs.
  mount -t sysfs sysfs /sys
  mount -o remount,bind,ro /sys
  mount_cgroups
  for dir in vm kernel; do mount --bind -o ro /proc/sys/$dir /proc/sys/$dir; done
  # A kubelet changes these for the whole host, unless it reads the values that it wants.
  for setting in vm/overcommit_memory=1 vm/panic_on_oom=0 kernel/panic=10 kernel/panic_on_oops=1 \
    kernel/keys/root_maxkeys=1000000 kernel/keys/root_maxbytes=25000000; do
    file=$(mktemp -p /run)
    echo "${setting#*=}" >"$file"
    mount --bind "$file" "/proc/sys/${setting%=*}"
  done
  ip link set lo up
}
