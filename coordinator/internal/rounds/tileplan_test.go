package rounds

import (
	"testing"
	"time"

	"choir.example/fedavg"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/protocol"
	"choir.example/model"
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
			fedavg.Settings{Compression: coded, Robust: fedavg.RobustSettings{Rule: "median"}}, true},
		"no codec": {protocol.V8, fedavg.Settings{}, true},
		"clipping": {protocol.V8, fedavg.Settings{Privacy: fedavg.Privacy{Clip: 1}}, false},
	} {
		t.Run(name, func(t *testing.T) {
			withLeader(t, "a b c", func(t *testing.T, l *testLeader) {
				l.arrive("a b c")
				l.says("c", &choirv1.PollRequest{Protocol: c.node})
				spec := l.trainingJob(1, fedavg.Settings{})
				spec.Protocol = protocol.Floor
				c.settings.Architecture = model.Architecture{Name: "mlp", Hidden: []int{2}}
				var err error
				spec.Algorithm, err = jobspec.Encode(&c.settings)
				l.must(err)
				l.submit(spec)
				l.pass(time.Second)
				r := l.invited("a b c")
				task := TaskOf(l.Replica.State(), l.job(), r)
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
