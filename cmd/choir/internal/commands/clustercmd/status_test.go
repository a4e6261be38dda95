package clustercmd

import (
	"strings"
	"testing"

	choirv1 "choir.example/proto/choir/v1"
)

// A coordinator that has applied nothing since its start must not look as if it had lost its log.
func TestStatusExplainsUnappliedEntries(t *testing.T) {
	reply := &choirv1.StatusReply{Cluster: "shop", Term: 3, Unread: 12,
		Replicas: []*choirv1.ReplicaStatus{{State: "unreachable"}}}
	var out strings.Builder
	printStatus(&out, reply, "", "", nil)
	want := "shop: no leader, term 3; 12 log entries cannot be applied until a majority"
	if !strings.HasPrefix(out.String(), want) {
		t.Errorf("the status is %q", out.String())
	}
}
