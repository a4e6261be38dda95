package rounds

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"choir.example/coordinator/internal/presence"
	"choir.example/fedavg"
	"choir.example/internal/job/mechanism"
	"choir.example/internal/protocol"
	"choir.example/internal/state"

	"google.golang.org/protobuf/proto"
)

func TestTrainingWaitsOnlyIfNoSetIsComplete(t *testing.T) {
	withLeader(t, "a b c d e f", func(t *testing.T, l *testLeader) {
		spec := l.trainingJob(1, fedavg.Settings{Privacy: fedavg.Privacy{Updates: mechanism.Masked}})
		spec.MinimumCohort = 3
		l.submit(spec)
		for name, c := range map[string]struct {
			online            string
			stopsEarly        bool
			experiment, waits bool
		}{
			"no complete set":    {"a b d e", true, false, true},
			"one complete set":   {"a b c d", true, false, false},
			"unused evaluations": {"a b d e", false, false, false},
			"an experiment":      {"a b d e", true, true, false},
		} {
			j, all := *l.job(), presence.Statuses{}
			j.Grouping, j.Fixed = 1, [][]string{{"a", "b", "c"}, {"d", "e", "f"}}
			spec.Publish, spec.Patience, l.Config.Available = "none", 0, nil
			if c.stopsEarly {
				spec.Patience = 1
			}
			j.Spec, _ = proto.Marshal(spec)
			for _, node := range strings.Fields(c.online) {
				all[node] = presence.Status{Protocol: protocol.Current}
			}
			if c.experiment {
				l.Config.Available = func(_ string, _ uint64, node string) bool { return all.Present(node) }
			}
			key, _, _ := j.Next(spec)
			nodes := l.selection(l.Replica.State(), &j, spec, key, all, time.Hour)
			if nodes.enough(spec, time.Hour) == c.waits {
				t.Errorf("%s: %+v", name, nodes)
			}
		}
	})
}

// The sum of a set with the newcomer, minus the members' unmasked reports, would reveal the
// newcomer.
func TestANewcomerAmongPlainReportersNeedsMoreNewcomers(t *testing.T) {
	withLeader(t, "a b c d", func(t *testing.T, l *testLeader) {
		spec := l.trainingJob(1, fedavg.Settings{Privacy: fedavg.Privacy{Updates: mechanism.Masked}})
		spec.MinimumCohort = 3
		l.submit(spec)
		s := *l.Replica.State()
		j := *l.job()
		j.Fixed = [][]string{{"a", "b", "c"}}
		s.Tables = map[string]state.TableReports{j.Table: {Plain: j.Fixed[0]}}
		notes := fmt.Sprint(WithoutSet(&s, &j, presence.Statuses{"d": {Protocol: protocol.Current}}, nil))
		for _, want := range []string{"no fixed set contains d",
			"3 nodes that have sent no unmasked reports"} {
			if !strings.Contains(notes, want) {
				t.Errorf("the notes lack %q: %s", want, notes)
			}
		}
	})
}
