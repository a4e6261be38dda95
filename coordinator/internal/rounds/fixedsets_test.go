package rounds

import (
	"strings"
	"testing"
	"time"

	"choir.example/coordinator/internal/presence"
	"choir.example/fedavg"
	"choir.example/internal/protocol"

	"google.golang.org/protobuf/proto"
)

func TestOlderNodesJoinNoSetOfNewerOnes(t *testing.T) {
	withLeader(t, "a b c d e f", func(t *testing.T, l *testLeader) {
		spec := l.trainingJob(1, fedavg.Settings{Privacy: fedavg.Privacy{Updates: fedavg.UpdatesMasked}})
		spec.MinimumCohort = 3
		l.submit(spec)
		spec.Schema = []byte("{}") // so that the job starts with a statistics round
		withStatistics, err := proto.Marshal(spec)
		l.must(err)
		for name, c := range map[string]struct {
			free, older, set string
			statistics       bool // the next round is the statistics round
			begins           bool
			want             string
		}{
			"too few are newer":      {"a b c d", "c d", "", true, false, "a b c d"},
			"gradients":              {"a b c d", "d", "", false, true, "a b c d"},
			"too few are older":      {"a b c d e", "d e", "", true, true, "a b c"},
			"enough are older":       {"a b c d e f", "d e f", "", true, true, "a b c d e f"},
			"an older member":        {"a b c d e", "d e", "a b c d", true, false, "a b c d"},
			"needed for the minimum": {"a b c", "c", "d e f", true, false, "a b c"},
		} {
			j, all := *l.job(), presence.Statuses{}
			for _, node := range strings.Fields(c.free) {
				all[node] = presence.Status{Protocol: protocol.V4}
			}
			for _, node := range strings.Fields(c.older) {
				all[node] = presence.Status{Protocol: protocol.V3}
			}
			if c.set != "" {
				j.Grouping, j.Fixed = 1, [][]string{strings.Fields(c.set)}
			}
			if c.statistics {
				j.Spec = withStatistics
			}
			begins, free := planSets(l.Replica.State(), &j, all, selection{free: strings.Fields(c.free)})
			if got := strings.Join(free, " "); begins != c.begins || got != c.want {
				t.Errorf("%s: sets begin: %v, with %s", name, begins, got)
			}
		}
	})
}

// Regrouping alone would not put an older node in a fixed set, so the note must ask for an upgrade.
func TestAnOlderNodeWithoutASetNeedsAnUpgrade(t *testing.T) {
	withLeader(t, "a b c d", func(t *testing.T, l *testLeader) {
		l.submit(l.trainingJob(1, fedavg.Settings{}))
		j := *l.job()
		j.Fixed = [][]string{{"a", "b", "c"}}
		for speaks, want := range map[uint32]bool{protocol.V3: true, protocol.V4: false} {
			notes := WithoutSet(l.Replica.State(), &j, presence.Statuses{"d": {Protocol: speaks}}, nil)
			if len(notes) != 1 || strings.Contains(notes[0], "upgrade") != want {
				t.Errorf("protocol %d: %q", speaks, notes)
			}
		}
	})
}

func TestTrainingWaitsOnlyIfNoSetIsComplete(t *testing.T) {
	withLeader(t, "a b c d e f", func(t *testing.T, l *testLeader) {
		spec := l.trainingJob(1, fedavg.Settings{Privacy: fedavg.Privacy{Updates: fedavg.UpdatesMasked}})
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
