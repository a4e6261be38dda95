# The cluster's cgroups lie below the caller's, so the caller's limits hold for it.

# own_cgroups prints the directory of this process's cgroup in each mounted hierarchy.
own_cgroups() {
  local controllers path dir
  while IFS=: read -r _ controllers path; do
    dir=$(hierarchy "$controllers")
    [ ! -d "$dir" ] || echo "$dir${path%/}"
  done </proc/self/cgroup
}

# hierarchy CONTROLLERS prints the mount point for the second field of /proc/self/cgroup.
hierarchy() {
  local name=${1#name=}
  echo "/sys/fs/cgroup/${name:-unified}"
}

# enter_cgroups NAME moves this shell into a new cgroup in each hierarchy.
enter_cgroups() {
  local dir setting
  for dir in $(own_cgroups); do
    mkdir "$dir/$1"
    for setting in cpuset.cpus cpuset.mems; do # a new cpuset is empty
      [ ! -f "$dir/$1/$setting" ] || cat "$dir/$setting" >"$dir/$1/$setting"
    done
    # A new cgroup gets the CPU share of one process. This one holds some twenty daemons.
    [ ! -f "$dir/$1/cpu.shares" ] || echo $((20 * 1024)) >"$dir/$1/cpu.shares"
    echo $BASHPID >"$dir/$1/cgroup.procs"
  done
}

# remove_cgroups NAME waits until their processes have ended, and removes them.
remove_cgroups() {
  local dir deadline=$((SECONDS + 60))
  for dir in $(own_cgroups); do
    while [ -d "$dir/$1" ] && ! find "$dir/$1" -depth -type d -exec rmdir {} + 2>/dev/null; do
      if ((SECONDS > deadline)); then
        echo "proof: error: $dir/$1 is still in use" >&2
        return 1
      fi
      sleep .5
    done
  done
}

# mount_cgroups mounts the hierarchies. In a cgroup namespace they show only its own part.
mount_cgroups() {
  local controllers dir
  mount -t tmpfs tmpfs /sys/fs/cgroup
  while IFS=: read -r _ controllers _; do
    dir=$(hierarchy "$controllers")
    mkdir "$dir"
    case $controllers in
    '') mount -t cgroup2 none "$dir" ;;
    name=*) mount -t cgroup -o "none,$controllers" cgroup "$dir" ;;
    *) mount -t cgroup -o "$controllers" cgroup "$dir" ;;
    esac
  done </proc/self/cgroup
}
