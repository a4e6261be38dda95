package replay

import (
	"reflect"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/internal/testutil/testseed"
	"choir.example/internal/testutil/tier"
)

// The leader is lost in the first night. In the second night, the coordinator that the replay
// follows is lost, whether or not it is the leader.
func TestThreeCoordinatorsReplayLikeOneThoughLeadersChange(t *testing.T) {
	tier.Long.Require(t)
	play := func(t *testing.T, coordinators int) (periods []Period) {
		ctx := testseed.Context(t)
		schema, job := readJob(t, visitsSchema("kind: boolean"),
			"rounds: 2\narchitecture: {name: logistic}\nlocal: {learning_rate: 0.1}")
		f, err := Read(Source{File: strings.NewReader(visits(3, "yes", "no")), Schema: schema,
			Time: "day", Nodes: 2})
		must(t, err)
		var p *Player
		var doomed atomic.Pointer[string]
		p, err = NewPlayer(ctx, schema, f.nodes, Config{Job: job, Coordinators: coordinators,
			OnUpload: func(string) {
				if name := doomed.Swap(nil); name != nil {
					p.Kill(*name)
				}
			}})
		must(t, err)
		defer time.Sleep(time.Minute) // in virtual time, for the last gossip probes
		defer func() { must(t, p.Close()) }()
		must(t, p.Begin(ctx, f.periods[:1]))
		for i, one := range f.periods[1:] {
			scored, err := p.Play(ctx, one, false)
			must(t, err)
			victim := []string{p.Leader(ctx), "c1"}[i]
			if coordinators > 1 {
				doomed.Store(&victim)
			}
			night, err := p.NextDay(ctx)
			must(t, err)
			if coordinators > 1 {
				must(t, p.Restart(victim)) // fails if the coordinator was not killed
			}
			scored.Activity = night
		}
		r, err := p.result(f, Config{})
		must(t, err)
		for _, scored := range r.Periods {
			periods = append(periods, Period{
				Scores:   Scores{Served: scored.Served, First: scored.First},
				Activity: Activity{Runs: scored.Runs, Release: scored.Release, Failed: scored.Failed}})
		}
		return periods
	}
	var one, three []Period
	synctest.Test(t, func(t *testing.T) { one = play(t, 1) })
	synctest.Test(t, func(t *testing.T) { three = play(t, 3) })
	if !reflect.DeepEqual(one, three) || one[0].Release != 2 {
		t.Errorf("one coordinator gives\n%+v, and three\n%+v", one, three)
	}
}
