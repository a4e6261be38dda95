package monitor

import (
	"strings"
	"testing"

	"choir.example/internal/protocol"

	"google.golang.org/protobuf/proto"
)

func TestANodeThatIsTooOldForAJobIsToldToUpgrade(t *testing.T) {
	w := newWorld()
	spec := w.job.MustSpec()
	spec.Protocol = protocol.Current
	w.job.Spec, _ = proto.Marshal(spec)
	w.exclude()
	w.Nodes[2].Protocol = protocol.Current - 1
	got := strings.Join(lines(w.assess().Concerns), "\n")
	if !strings.Contains(got, "needs a newer version of choir → upgrade choir on the node") {
		t.Error(got)
	}
}
