package federation

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"choir.example/fedavg"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/protocol"
	"choir.example/internal/testutil/slowline"
	"choir.example/internal/testutil/tier"
	"choir.example/model"
	"choir.example/node"
	choirv1 "choir.example/proto/choir/v1"
)

// departure records when an update left the far node, and how many bytes the node had downloaded by
// then.
type departure struct {
	at   time.Time
	down int
}

// departures holds one departure for each job and round.
type departures struct{ sync.Map }

func (d *departures) observe(s *shops, cfg *FederationConfig) {
	cfg.tuneNode = func(cfg *node.Config, deps *node.Deps) {
		s.tune(cfg, deps)
		if cfg.Name == far {
			deps.Observe.Sending = func(job string, round uint64, _ uint32, _ []byte) {
				d.Store(fmt.Sprint(job, round), departure{time.Now(), s.lines[far].Traffic().Down})
			}
		}
	}
}

func (d *departures) of(t *testing.T, job string, round uint64) departure {
	t.Helper()
	one, ok := d.Load(fmt.Sprint(job, round))
	if !ok {
		t.Fatalf("no update for round %d of %s", round, job)
	}
	return one.(departure)
}

// On a connection with unlimited bandwidth, a round's duration is determined by its round trips.
func TestRoundTripsOfAPlainRound(t *testing.T) {
	tier.Long.Require(t)
	const trip = 2 * time.Second
	for name, c := range map[string]struct {
		width    int
		settings fedavg.Settings
		trips    float64
	}{
		"differences": {80, fedavg.Settings{
			Compression: fedavg.Compression{Codec: fedavg.CodecAdaptive}}, 1},
		"a small model": {4, fedavg.Settings{}, 1},
		// This model's update is several times the initial flow-control window.
		"a larger model": {80, fedavg.Settings{}, 2},
		"a strategy's state": {4, fedavg.Settings{
			Strategy: fedavg.StrategySettings{Name: "scaffold"}}, 2},
	} {
		t.Run(name, func(t *testing.T) {
			var left departures
			withShops(t, 1, 1, 2, func(s *shops) {
				s.lines[far].Set(slowline.Shape{RoundTrip: trip})
				s.submit("job", 0, func(spec *choirv1.JobSpec) {
					c.settings.Architecture = model.Architecture{Name: "mlp", Hidden: []int{c.width, c.width}}
					var err error
					spec.Protocol, spec.Rounds = protocol.V3, 5
					spec.Algorithm, err = jobspec.Encode(&c.settings)
					s.must(err)
				})
				job := s.finish("job", 2)
				from, to, evaluated := left.of(t, "job", 3), left.of(t, "job", 5), left.of(t, "job", 6)
				trips := to.at.Sub(from.at).Seconds() / 2 / trip.Seconds()
				last := evaluated.at.Sub(to.at).Seconds() / trip.Seconds()
				beside := (to.down-from.down)/2 - int(job.Rounds[3].DifferenceBytes+
					job.Rounds[4].DifferenceBytes)/2
				t.Logf("%.2f round trips, %d bytes; the evaluation %.2f", trips, beside, last)
				if trips > c.trips+.25 {
					t.Errorf("want %v round trips", c.trips)
				}
				if last > 2.5 {
					t.Error("want a round trip for the task, and one for the candidates")
				}
				if name == "differences" && beside > 1200 {
					t.Error("want at most 1,200 bytes beside the difference: no job, keys or chain")
				}
			}, left.observe)
		})
	}
}

// The poll that a node sends along with its update returns another job's task, even though the
// first job's round is still open.
func TestCountedNodeTurnsToAnotherJob(t *testing.T) {
	tier.Long.Require(t)
	var left departures
	withShops(t, 1, 1, 2, func(s *shops) {
		const trip = 2 * time.Second
		s.lines[far].Set(slowline.Shape{RoundTrip: trip})
		s.lines[NodeName(1)].Set(slowline.Shape{RoundTrip: trip, Up: 32})
		s.submit("a", 150, noRelease)
		s.submit("b", 150, noRelease)
		s.finish("a", 2)
		s.finish("b", 2)
		// The upload and the next model take some round trips; the other node needs 18 s.
		gap := left.of(t, "b", 1).at.Sub(left.of(t, "a", 1).at).Abs()
		t.Logf("%v between the updates", gap)
		if gap > 5*trip {
			t.Error("the node waited for the round of the other job")
		}
	}, left.observe)
}
