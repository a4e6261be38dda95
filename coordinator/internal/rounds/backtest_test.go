package rounds

import (
	"testing"
	"time"

	"choir.example/fedavg"
	"choir.example/internal/coordinator/state"
	"choir.example/internal/protocol"
	choirv1 "choir.example/proto/choir/v1"
)

func TestAJobSkipsItsBacktestForAnOlderNode(t *testing.T) {
	for name, speaks := range map[string]uint32{"older": protocol.Floor, "current": protocol.Current} {
		t.Run(name, func(t *testing.T) {
			withLeader(t, "a b c", func(t *testing.T, l *testLeader) {
				l.arrive("a b c")
				l.says("c", &choirv1.PollRequest{Protocol: speaks})
				spec := l.trainingJob(1, fedavg.Settings{})
				spec.Examples = nil
				spec.Publish = ""
				spec.Protocol = protocol.Floor
				spec.StudentTemperature = 2
				spec.Schema = []byte(`{"name":"toy","unit":"row","label":"y","columns":[
					{"name":"at","kind":"time"},{"name":"x","kind":"numeric","max":1},
					{"name":"y","kind":"boolean"}]}`)
				reads, err := state.Reads(spec)
				l.must(err)
				l.commit(&choirv1.Command{Body: &choirv1.Command_SubmitJob{SubmitJob: &choirv1.SubmitJob{
					Spec: spec, TimeMs: time.Now().UnixMilli(), Prices: &choirv1.Prices{}, Reads: reads,
					Backtests: true}}})
				l.lead()
				l.pass(time.Second)
				task := TaskOf(l.Replica.State(), l.job(), l.invited("a b c"))
				if task.Backtest != (speaks == protocol.Current) || task.Key.Round != 0 {
					t.Errorf("round %d, backtest %v", task.Key.Round, task.Backtest)
				}
			})
		})
	}
}
