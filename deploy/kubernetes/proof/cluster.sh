# The first process in the proof's namespaces. It starts the cluster, and runs guide.sh on it.
# When it ends, the kernel kills all other processes in them.
#
# The control plane is 10.99.0.1. Machine N is 10.99.0.1N, and its pods are in 10.98.N.0/24.
set -eu -o pipefail
[ $$ = 1 ] || { echo "proof: error: start deploy/kubernetes/proof/run" >&2 && exit 2; }
. "$proof/private.sh"
. "$proof/images.sh"
. "$proof/wait.sh"

# The machines share the operator's hosts file, as when the operator works on an edge machine.
start_network() {
  echo '127.0.0.1 localhost' >hosts
  echo 'nameserver 10.99.0.1' >resolv.conf
  mount --bind hosts /etc/hosts
  mount --bind resolv.conf /etc/resolv.conf
  ip link add wire type bridge
  ip addr add 10.99.0.1/24 dev wire
  ip link set wire up
}

start_control_plane() {
  local token etcd=http://127.0.0.1:2379 api=https://10.99.0.1:6443
  token=$(openssl rand -hex 16)
  echo "$token,admin,1,system:masters" >tokens.csv
  openssl genrsa -out accounts.key 2048 2>/dev/null
  {
    kubectl config set-cluster proof --server $api --certificate-authority certs/apiserver.crt
    kubectl config set-credentials admin --token "$token"
    kubectl config set-context proof --cluster proof --user admin
    kubectl config use-context proof
  } >/dev/null
  etcd --data-dir /run/etcd --listen-client-urls $etcd --advertise-client-urls $etcd \
    --listen-peer-urls http://127.0.0.1:2380 >etcd.log 2>&1 &
  kube-apiserver --etcd-servers $etcd --cert-dir certs --advertise-address 10.99.0.1 \
    --token-auth-file tokens.csv --service-account-issuer $api \
    --service-account-key-file accounts.key --service-account-signing-key-file accounts.key \
    --service-cluster-ip-range 10.97.0.0/24 --kubelet-preferred-address-types InternalIP \
    >apiserver.log 2>&1 &
  eventually 300 kubectl get --raw /readyz >/dev/null
  kube-controller-manager --kubeconfig "$KUBECONFIG" --leader-elect=false --secure-port 0 \
    --flex-volume-plugin-dir /run/flex >manager.log 2>&1 &
  kube-scheduler --kubeconfig "$KUBECONFIG" --leader-elect=false --secure-port 0 \
    >scheduler.log 2>&1 &
}

# start_machine N
start_machine() {
  unshare --net --mount --uts bash "$proof/machine.sh" "$1" >"edge-$1.log" 2>&1 &
  eventually 60 test ! /proc/$!/ns/net -ef /proc/1/ns/net
  ip link add "v$1" type veth peer name "eth$1" netns $!
  ip link set "v$1" master wire up
  ip route add "10.98.$1.0/24" via "10.99.0.1$1"
}

# Each machine has two volumes, so that a lost one can be replaced.
add_volumes() {
  local n disk
  kubectl apply -f - <<END
{apiVersion: storage.k8s.io/v1, kind: StorageClass,
 metadata: {name: local, annotations: {storageclass.kubernetes.io/is-default-class: "true"}},
 provisioner: kubernetes.io/no-provisioner, volumeBindingMode: WaitForFirstConsumer}
END
  for n in 1 2 3; do
    for disk in a b; do
      kubectl apply -f - <<END
{apiVersion: v1, kind: PersistentVolume, metadata: {name: edge-$n-$disk}, spec: {
  storageClassName: local, capacity: {storage: 10Gi}, accessModes: [ReadWriteOnce],
  local: {path: /var/lib/volume-$disk},
  nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [
    {key: kubernetes.io/hostname, operator: In, values: [edge-$n]}]}]}}}}
END
    done
  done
}

# serve_names answers for the ready pods of headless Services, as CoreDNS does.
serve_names() {
  local template='{{range .items}}{{$m := .metadata}}{{range .endpoints}}
    {{- if and .hostname .conditions.ready}}{{index .addresses 0}} {{.hostname}}.
    {{- index $m.labels "kubernetes.io/service-name"}}.{{$m.namespace}}.svc.cluster.local
    {{- "\n"}}{{end}}{{end}}{{end}}'
  : >names
  dnsmasq -k -C /dev/null -u root --no-resolv --no-hosts --local=/#/ --addn-hosts="$work/names" \
    --listen-address 10.99.0.1 --bind-interfaces --log-facility=- &
  while sleep 3; do
    kubectl get endpointslices -A -o go-template="$template" >names.new || continue
    cmp -s names names.new && continue
    cp names.new names
    kill -HUP $!
  done
}

describe_failure() {
  local pod
  tail -n 5 ./*.log
  kubectl get pods,pvc -o wide --request-timeout 10s || return
  kubectl get events --field-selector type=Warning | tail -n 20
  for pod in $(kubectl get pods -o name); do kubectl logs --prefix --tail 10 "$pod"; done
}

trap '[ $? = 0 ] || describe_failure >&2 || true' EXIT
private "$work/control"
start_network
build_images
start_control_plane
for n in 1 2 3; do start_machine $n; done
add_volumes >/dev/null
serve_names >dns.log 2>&1 &
eventually 300 kubectl wait --for=condition=Ready node/edge-{1,2,3} >/dev/null
kubectl get nodes -o wide
timeout 25m bash "$proof/guide.sh" </dev/null
