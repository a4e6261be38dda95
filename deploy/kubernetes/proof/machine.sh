# machine.sh N is the machine edge-N: containerd and a kubelet, in namespaces that cluster.sh made.
set -eu -o pipefail
. "$proof/private.sh"
. "$proof/wait.sh"
n=$1 dir=$work/edge-$1
mkdir -p "$dir/net"
cd "$dir"
hostname "edge-$n"
eventually 60 ip link set "eth$n" up
private "$dir"
mount --make-rshared /
mkdir /var/lib/volume-{a,b}

ip addr add "10.99.0.1$n/24" dev "eth$n"
echo 1 >/proc/sys/net/ipv4/ip_forward # a setting of this network namespace
for other in 1 2 3; do
  [ $other = "$n" ] || ip route add 10.98.$other.0/24 via 10.99.0.1$other
done
cat >net/10.conflist <<END
{"cniVersion": "0.4.0", "name": "pods", "plugins": [{
  "type": "bridge", "bridge": "cni0", "isGateway": true,
  "ipam": {"type": "host-local", "subnet": "10.98.$n.0/24", "routes": [{"dst": "10.98.0.0/15"}]}}]}
END

cat >containerd.toml <<END
version = 2
# These would load kernel modules, or write to /opt.
disabled_plugins = ["io.containerd.snapshotter.v1.aufs", "io.containerd.snapshotter.v1.zfs",
  "io.containerd.internal.v1.opt"]
[plugins."io.containerd.grpc.v1.cri"]
  sandbox_image = "localhost/pause:1"
  restrict_oom_score_adj = true # pods get no precedence over the host's processes
  disable_apparmor = true # it would load a profile into the host's kernel
  cni = {bin_dir = "$debian/usr/lib/cni", conf_dir = "$dir/net"}
END
containerd -c containerd.toml >containerd.log 2>&1 &
eventually 120 ctr version
for image in "$work"/images/*.tar; do ctr -n k8s.io images import "$image"; done

cat >kubelet.yaml <<END
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
authentication: {anonymous: {enabled: true}, webhook: {enabled: false}} # no outsider reaches it
authorization: {mode: AlwaysAllow}
containerRuntimeEndpoint: unix:///run/containerd/containerd.sock
cgroupsPerQOS: false # the three kubelets share one tree of cgroups
enforceNodeAllocatable: []
featureGates: {InPlacePodVerticalScaling: false} # without pods' cgroups it crashes the kubelet
clusterDNS: [10.99.0.1]
clusterDomain: cluster.local
resolvConf: ""
failSwapOn: false
makeIPTablesUtilChains: false
oomScoreAdj: 0
imageGCHighThresholdPercent: 100
evictionHard: {memory.available: 1Mi}
volumePluginDir: /var/lib/plugins
END
exec kubelet --config kubelet.yaml --kubeconfig "$KUBECONFIG" --node-ip "10.99.0.1$n"
