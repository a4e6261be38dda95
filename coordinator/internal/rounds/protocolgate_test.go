package rounds

import (
	"strings"
	"testing"
	"time"

	"choir.example/fedavg"
	"choir.example/internal/protocol"
	choirv1 "choir.example/proto/choir/v1"
)

func TestAJobLeavesOutAndNamesOnlyANodeThatIsTooOld(t *testing.T) {
	for name, c := range map[string]struct {
		job, node uint32
		leftOut   bool
	}{
		"a node at the floor":    {protocol.Floor, protocol.Floor, false},
		"a job above the floor":  {protocol.Current, protocol.Floor, true},
		"a node below the floor": {protocol.Floor - 1, protocol.Floor - 1, true},
	} {
		t.Run(name, func(t *testing.T) {
			withLeader(t, "a b c", func(t *testing.T, l *testLeader) {
				l.arrive("a b c")
				l.says("c", &choirv1.PollRequest{Protocol: c.node})
				spec := l.trainingJob(1, fedavg.Settings{})
				spec.Protocol = c.job
				l.submit(spec)
				l.pass(time.Second)
				if c.leftOut {
					l.invited("a b")
				} else {
					l.invited("a b c")
				}
				excluded := l.Outlook(t.Context(), l.Replica.State(), l.job()).Excluded
				named := len(excluded) == 1 && excluded[0].Node == "c" &&
					strings.Contains(excluded[0].Reason, "upgrade choir on the node")
				err := CheckProtocol(spec.Protocol, c.node)
				if named != c.leftOut || (err != nil) != c.leftOut {
					t.Errorf("excluded: %v; a poll gets %v", excluded, err)
				}
			})
		})
	}
}
