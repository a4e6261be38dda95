package state

import (
	"crypto/ed25519"
	"testing"

	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

func TestOnlyItsOwnKeyWithdrawsANode(t *testing.T) {
	public, own, _ := ed25519.GenerateKey(nil)
	_, other, _ := ed25519.GenerateKey(nil)
	s := State{Cluster: "test", Nodes: map[string]Node{"a": {Key: public}}}
	tr := &transition{State: &s}
	withdraw := func(cluster, node string, key ed25519.PrivateKey) error {
		w := &audit.Withdrawn{Cluster: cluster, Node: node, TimeMS: 1}
		w.Sign(key)
		return tr.withdraw(&choirv1.WithdrawNode{Record: audit.Encode(w), TimeMs: 1 << 40})
	}
	if withdraw("test", "a", other) == nil || withdraw("else", "a", own) == nil ||
		withdraw("test", "b", own) == nil || tr.Log.Size() > 0 || tr.Nodes["a"].Revoked {
		t.Fatal("a forged withdrawal was taken")
	}
	for range 2 { // repeating adds nothing to the two records: a date and the withdrawal
		if err := withdraw("test", "a", own); err != nil || tr.Log.Size() != 2 ||
			!tr.Nodes["a"].Revoked || tr.Nodes["a"].Withdrawn != 1 {
			t.Errorf("%v; %d records, %+v", err, tr.Log.Size(), tr.Nodes["a"])
		}
	}
}
