package rounds

import (
	"testing"
	"time"

	"choir.example/fedavg"
	"choir.example/internal/protocol"
	choirv1 "choir.example/proto/choir/v1"
)

func TestARoundHasTilesOnlyIfItsNodesAndSettingsAllowThem(t *testing.T) {
	coded := fedavg.Compression{Codec: fedavg.CodecAdaptive}
	for name, c := range map[string]struct {
		node     uint32
		settings fedavg.Settings
		want     bool
	}{
		"new nodes":   {protocol.V8, fedavg.Settings{Compression: coded}, true},
		"an old node": {protocol.V7, fedavg.Settings{Compression: coded}, false},
		"a robust rule": {protocol.V8,
			fedavg.Settings{Compression: coded, Robust: fedavg.RobustSettings{Rule: "median"}}, false},
	} {
		t.Run(name, func(t *testing.T) {
			withLeader(t, "a b c", func(t *testing.T, l *testLeader) {
				l.arrive("a b c")
				l.says("c", &choirv1.PollRequest{Protocol: c.node})
				l.submit(l.trainingJob(1, c.settings))
				l.pass(time.Second)
				r := l.invited("a b c")
				task := TaskOf(l.Replica.State(), l.job(), r)
				var err error
				task.Tiles, err = l.EncodedTiles(l.job(), r)
				l.must(err)
				p, err := l.ParsedJob(l.job())
				l.must(err)
				if plan, err := p.TilesOf(task); err != nil || (plan != nil) != c.want {
					t.Errorf("the task has tiles %x: %v", task.Tiles, err)
				}
				if !c.want {
					return
				}
				task.Tiles[3] ^= 1
				if _, err := p.TilesOf(task); err == nil {
					t.Error("tiles that differ from their id were accepted")
				}
			})
		})
	}
}
