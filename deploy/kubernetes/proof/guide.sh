# The operator. It runs every sh block of docs/how-to/kubernetes.md as it stands, and then does
# what the guide's text promises: predictions, and an upgrade that keeps them.
set -eu -o pipefail
. "$proof/wait.sh"
guide=$repo/docs/how-to/kubernetes.md

sudo() { "$@"; } # we are root, and /etc/hosts is the namespace's own

# predictions prints each node's answer, without its id.
predictions() {
  local n pod
  for n in 1 2; do
    pod=$(kubectl get pods -l app=choir-node --field-selector spec.nodeName=edge-$n -o name)
    kubectl exec "$pod" -- /choir predict purchase hour=9 device=mobile source=advert \
      category=music favourite=false price=80 discount=false rating=2.5 usual_spend=30 visits=0 \
      pages=2 seconds=35 | sed 's/; prediction .*//' || return
  done
}

serves_release() { [ "$(predictions 2>&1 | grep -cw "release $1")" = 2 ]; }

mkdir "$work/operator"
cd "$work/operator"
cp -r "$repo/deploy" .
sed -i 's|image: choir |image: localhost/choir:1 |' deploy/kubernetes/{coordinators,nodes}.yaml
sed -n '/^```sh$/,/^```$/{/^```/!p}' "$guide" >blocks.sh
set -x
. ./blocks.sh
forward=$!

: Predictions
eventually 120 serves_release 1
before=$(predictions)

: Upgrading coordinators, then nodes
upgrade=$(grep -o 'kubectl set image statefulset/[^`]*' "$guide")
${upgrade/IMAGE:TAG/localhost/choir:2}
kubectl rollout status statefulset/coordinator
kill $forward 2>/dev/null || true
wait $forward || true
kubectl port-forward pod/coordinator-0 7101 &
eventually 60 choir cluster status
kubectl set image daemonset/node choir=localhost/choir:2
kubectl rollout status daemonset/node

: All five pods are new, none has crashed, and the nodes answer as before
kubectl get pods \
  -o jsonpath='{range .items[*]}{.spec.containers[0].image} {..restartCount}{"\n"}{end}' | tee pods
[ "$(grep -cxE 'localhost/choir:2( 0)+' pods)" = 5 ]
after=$(predictions)
[ "$after" = "$before" ]

: The federation still trains
choir job continue purchase --rounds 2
choir job watch purchase
eventually 120 serves_release 2
