package coordinator

import (
	"context"
	"crypto/ed25519"
	"fmt"
	"maps"
	"math"
	mathrand "math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/coordinator/internal/attempt"
	"choir.example/coordinator/internal/cluster"
	"choir.example/coordinator/internal/fixture"
	"choir.example/coordinator/internal/rounds"
	"choir.example/fedavg"
	"choir.example/internal/protocol"
	"choir.example/internal/state"
	"choir.example/internal/testutil/memdir"
	"choir.example/internal/testutil/testseed"
	"choir.example/internal/testutil/tier"
	"choir.example/model"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"

	"github.com/hashicorp/raft"
)

// fleetSeeds is the number of fleets in TestFleets.
func fleetSeeds() int { return tier.Size(4) }

// fleetRounds is the number of rounds that each fleet trains. Larger test sizes also use longer
// jobs.
func fleetRounds() int { return max(50, 10*fleetSeeds()) }

const (
	fleetJob = "job"
	// fleetStalls is the time without a round after which a job counts as stalled. Most nodes are
	// available, so no node justifies such a long wait.
	fleetStalls = 6 * time.Hour
	// fleetGrace is how long a round may wait for nodes that can no longer send an update.
	fleetGrace  = 5 * time.Second
	fleetEnough = 50 // minimum expected updates for a node's participation to be checked
)

// fleet is a leader that drives rounds in virtual time, together with its nodes. The leader runs
// production code from a node's poll to the close of a round, except for the network layer. Its log
// is in memory.
type fleet struct {
	t      testing.TB
	c      *Coordinator
	spec   *choirv1.JobSpec
	update fedavg.Update // the update that every node sends
	nodes  map[string]*fleetNode
	began  time.Time

	attempts []*fleetAttempt // in order; owned by watch until it returns
}

// fleetAttempt records the outcome of one attempt at a round.
type fleetAttempt struct {
	*state.Round                        // the round when it stopped accepting updates
	phase                 string        // final phase
	paused                time.Duration // gap between the previous attempt and this one
	opened, counted, over time.Time     // counted is the time of the last counted update
	// free holds the nodes that were available throughout the attempt, with their lives counters.
	free   map[string]int
	waited time.Duration // time spent waiting after no node could still send an update
}

// Rounds continue with the nodes that are available. In each fleet some nodes disappear, some are
// late, some have no data and some are outside their training hours.
func TestFleets(t *testing.T) {
	tier.Long.Require(t)
	for i := range fleetSeeds() {
		seed := 1 + testseed.Of(t) + uint64(i)
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			runFleet(t, seed).check(seed)
		})
	}
}

// runFleet trains a job with the fleet generated from seed.
func runFleet(t *testing.T, seed uint64) (f *fleet) {
	dir := memdir.New(t)
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		f = newFleet(t, dir, mathrand.New(mathrand.NewPCG(seed, 0)))
		stop := f.lead()
		defer stop()
		// An election takes a random time, so start at the next full hour.
		f.began = time.Now().Truncate(time.Hour).Add(time.Hour)
		time.Sleep(time.Until(f.began))
		var all sync.WaitGroup
		for _, n := range f.nodes {
			all.Go(func() { n.live(ctx) })
		}
		all.Go(func() { f.watch(ctx, cancel) })
		synctest.Wait() // wait until all nodes have polled, since their order is random
		f.c.rounds.RunJob(ctx, f.c.replica.Term(), fleetJob)
		synctest.Wait() // wait until watch has seen the job end
		cancel()
		all.Wait()
	})
	f.t = t
	return f
}

// newFleet generates a random fleet and its job.
func newFleet(t *testing.T, dir string, rng *mathrand.Rand) *fleet {
	f := &fleet{t: t, c: fleetLeader(t, dir), nodes: map[string]*fleetNode{}}
	n, pace := 10+rng.IntN(11), between(rng, 2*time.Second, 20*time.Second)
	for i, kind := range rng.Perm(n) {
		h := habits{pace: time.Duration(float64(pace) * between01(rng))}
		switch share := kind * 10 / n; share {
		case 0:
			h.late, h.alive = .1, between(rng, time.Minute, time.Hour)
			h.away = []time.Duration{0, 2 * time.Minute, 2 * time.Hour}[rng.IntN(3)]
		case 1, 2:
			h.late = .05 + .25*rng.Float64()
		case 3:
			h.empty = between(rng, time.Minute, 12*time.Hour)
			if rng.IntN(3) == 0 {
				h.empty = 1000 * day
			}
		case 4:
			h.tires = between(rng, time.Minute, 12*time.Hour)
		case 5:
			h.from, h.awake, h.leaves = time.Duration(rng.Int64N(int64(day))),
				between(rng, 6*time.Hour, 18*time.Hour), rng.IntN(2) == 0
		}
		name := fmt.Sprintf("n%02d", i)
		f.nodes[name] = &fleetNode{habits: h, name: name, f: f,
			rng: mathrand.New(mathrand.NewPCG(rng.Uint64(), 0))}
	}
	f.spec = algorithmJob(t, uint64(fleetRounds()), fedavg.Settings{})
	f.spec.Schema, f.spec.Examples, f.spec.Publish = nil,
		&choirv1.Examples{Input: []uint32{32}, Outputs: 2}, "none"
	f.spec.StudentRows, f.spec.StudentTemperature, f.spec.StudentEpochs, f.spec.GateInt8Ppm,
		f.spec.GateStudentPpm = 0, 0, 0, 0, 0
	// These are the defaults for a job file that sets neither value.
	f.spec.DurationMs, f.spec.MaxAttempts = uint64(max(30*time.Second, 12*pace)/time.Millisecond), 5
	// The minimum cohort is below the number of nodes that are always available.
	f.spec.MinimumCohort = uint32(2 + rng.IntN(2)*rng.IntN(n/3))
	if rng.IntN(2) == 0 {
		f.spec.Goal = f.spec.MinimumCohort + uint32(rng.IntN(3)*rng.IntN(n/4))
		f.spec.OverSelectionPercent = uint32(rng.IntN(2) * 30)
	}
	p, err := rounds.ParseJob(f.spec, &rounds.Config{})
	if err != nil {
		t.Fatal(err)
	}
	delta := slices.Repeat([]int32{1000}, p.Network.Size())
	f.update = fedavg.Update{Vectors: [][]int32{delta}, Weight: 2,
		Evaluations: make([]model.Evaluation, 1)}
	return f
}

// between01 returns a random speed factor for a node. About 90% of the factors lie within a factor
// of 10 of each other.
func between01(rng *mathrand.Rand) float64 { return math.Exp(.7 * rng.NormFloat64()) }

// fleetLeader returns a coordinator without any network connections.
func fleetLeader(t *testing.T, dir string) *Coordinator {
	root, err := seal.NewRoot("test", time.Now(), testseed.Reader(t, "root"))
	if err != nil {
		t.Fatal(err)
	}
	key, err := seal.NewKey(testseed.Reader(t, "keys"))
	if err != nil {
		t.Fatal(err)
	}
	chain, err := root.Certify(seal.RoleCoordinator, "c1", key.Public().(ed25519.PublicKey),
		time.Now(), time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	issuer, err := root.CertifyIssuer("c1", key.Public().(ed25519.PublicKey), time.Now(), time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	cfg := DefaultConfig()
	cfg.Name, cfg.Cluster, cfg.Dir, cfg.Address = "c1", "test", dir, "c1.example:1"
	cfg.Voters = []cluster.Voter{{Name: cfg.Name, Address: cfg.Address, Chain: chain}}
	c, err := New(cfg, Deps{
		Log: fixture.DiscardLogger(), Now: time.Now, Rand: testseed.Reader(t, "keys"),
		Root:       root.Certificate(),
		Credential: &seal.Credential{Chain: chain, Key: key},
		Issuer:     &seal.Issuer{Certificate: issuer, Key: key},
	})
	if err != nil {
		t.Fatal(err)
	}
	c.members = &cluster.Members{LoadChanged: make(chan struct{}, 1)}
	return c
}

// lead runs the coordinator as leader, with the fleet enrolled and its job submitted, until stop is
// called.
func (f *fleet) lead() (stop func()) {
	c, conf, store := f.c, raft.DefaultConfig(), raft.NewInmemStore()
	address, trans := raft.NewInmemTransport("")
	conf.LocalID, conf.Logger = "c1", cluster.NewRaftLogger(c.deps.Log)
	// There are no peers, so long timeouts are harmless.
	conf.HeartbeatTimeout, conf.ElectionTimeout, conf.LeaderLeaseTimeout = time.Minute, time.Minute,
		time.Minute
	snaps := raft.NewDiscardSnapshotStore()
	servers := raft.Configuration{Servers: []raft.Server{{ID: conf.LocalID, Address: address}}}
	if err := raft.BootstrapCluster(conf, store, store, snaps, trans, servers); err != nil {
		f.t.Fatal(err)
	}
	var err error
	if c.replica.Raft, err = raft.NewRaft(conf, (*cluster.FSM)(c.replica), store, store, snaps,
		trans); err != nil {
		f.t.Fatal(err)
	}
	for leads := false; !leads; {
		leads = <-c.replica.Raft.LeaderCh()
	}
	ctx, cancel := context.WithCancel(f.t.Context())
	c.commitGenesis(ctx)
	s := *c.replica.State()
	s.Protocol, s.Roster, s.Nodes = protocol.Current, 1, map[string]state.Node{}
	for name := range f.nodes {
		s.Nodes[name] = state.Node{}
	}
	c.replica.SetState(&s)
	if err := c.proposer.ProposeAsLeader(ctx,
		&choirv1.Command{Body: &choirv1.Command_SubmitJob{SubmitJob: &choirv1.SubmitJob{Spec: f.spec,
			TimeMs: time.Now().UnixMilli()}}}); err != nil {
		f.t.Fatal(err)
	}
	c.freshness.setStale(nil)
	c.tasks.Begin(ctx)
	c.tasks.Spawn(c.watch)
	c.tasks.Spawn(c.runEpochKeys)
	if _, err := c.replica.Wait(ctx,
		func(s *state.State) bool { return s.Coordinators[0].Epoch.Recipient != "" }); err != nil {
		f.t.Fatal(err)
	}
	return func() {
		cancel()
		c.tasks.Wait()
		if err := c.replica.Raft.Shutdown().Error(); err != nil {
			f.t.Error(err)
		}
		c.unlock()
	}
}

// watch records the outcome of each attempt. It calls giveUp if the job stalls.
func (f *fleet) watch(ctx context.Context, giveUp func()) {
	known := map[attempt.ID]*fleetAttempt{}
	still := time.AfterFunc(fleetStalls, giveUp)
	defer still.Stop()
	for {
		changed, now := f.c.replica.Changed(), time.Now()
		for _, r := range f.c.replica.State().Jobs[fleetJob].Rounds {
			key := attempt.Of(r.Key(fleetJob))
			a := known[key]
			if a == nil {
				a = &fleetAttempt{Round: r, paused: f.elapsed(now), opened: now, counted: now,
					free: f.free(key)}
				known[key], f.attempts = a, append(f.attempts, a)
				still.Reset(fleetStalls)
			}
			if r.Count > a.Count {
				a.counted = now
			}
			if a.over.IsZero() {
				a.Round = r
			}
			if r.Phase != state.PhaseOpen && a.over.IsZero() {
				a.over, a.waited = now, now.Sub(f.last(a))
				maps.DeleteFunc(a.free,
					func(name string, life int) bool { return f.nodes[name].life() != life })
			}
			a.phase = r.Phase
		}
		select {
		case <-ctx.Done():
			return
		case <-changed:
		}
	}
}

// free returns the nodes that are available for an attempt that has just opened, with their lives
// counters.
func (f *fleet) free(key attempt.ID) map[string]int {
	free := map[string]int{}
	for name, n := range f.nodes {
		if n.free(key) {
			free[name] = n.life()
		}
	}
	return free
}

// last returns the time at which the last node of a cohort sent its update or became unable to send
// one.
func (f *fleet) last(a *fleetAttempt) time.Time {
	last := a.counted
	for _, name := range a.Cohort {
		if _, counted := a.Accepted[name]; !counted {
			if until := f.nodes[name].until(attempt.Of(a.Key(fleetJob))); until.After(last) {
				last = until
			}
		}
	}
	return last
}

// elapsed returns the time since the last attempt stopped accepting updates, or since the fleet
// started.
func (f *fleet) elapsed(now time.Time) time.Duration {
	if len(f.attempts) == 0 {
		return now.Sub(f.began)
	}
	return now.Sub(f.attempts[len(f.attempts)-1].over)
}

// check verifies the scheduling guarantees against the fleet's history.
func (f *fleet) check(seed uint64) {
	closed, paused, waited := 0, time.Duration(0), time.Duration(0)
	seeds := map[uint64]uint64{} // seed of each round's first attempt
	for _, a := range f.attempts {
		if first, again := seeds[a.Number]; again && a.Seed != first {
			f.t.Errorf("round %d attempt %d has another seed than the attempt before", a.Number, a.Attempt)
		}
		seeds[a.Number] = a.Seed
		if a.phase == state.PhaseClosed {
			closed++
		}
		waited = max(waited, a.waited)
		if a.waited > fleetGrace {
			f.t.Errorf("round %d attempt %d was %s, and waited %v for nobody", a.Number, a.Attempt, a.phase,
				a.waited)
		}
		if a.Attempt > 1 || 2*len(a.free) <= len(f.nodes)+1 {
			continue // the round may have had to wait for more nodes
		}
		paused = max(paused, a.paused)
		if a.paused > fleetGrace {
			f.t.Errorf("round %d opened after %v, with %d of %d nodes", a.Number, a.paused, len(a.free),
				len(f.nodes))
		}
	}
	if closed < fleetRounds()*99/100 {
		f.t.Errorf("%d of %d rounds closed: %s", closed, fleetRounds(),
			f.c.replica.State().Jobs[fleetJob].Reason)
	}
	minimum := f.shares()
	last := f.attempts[len(f.attempts)-1].over.Sub(f.began)
	f.t.Logf("%d nodes, minimum cohort %d, goal %d+%d%%: %d rounds in %d attempts and %v; waited at most %v before a round and %v in one for nobody; least share of a node %.2f",
		len(f.nodes), f.spec.MinimumCohort, f.spec.Goal, f.spec.OverSelectionPercent, closed,
		len(f.attempts), last.Round(time.Minute),
		paused.Round(time.Millisecond), waited.Round(time.Millisecond), minimum)
	if f.t.Failed() {
		f.t.Logf("replay it with CHOIR_TEST_SIZE=%d and -run '%s$'", fleetSeeds(), f.t.Name())
	}
}

// shares compares how often each node participated with how often it was expected to, and returns
// the lowest ratio. With over-selection an invitation counts as participation, because the slowest
// nodes are cut off.
func (f *fleet) shares() (minimum float64) {
	took, expected := map[string]float64{}, map[string]float64{}
	for _, a := range f.attempts {
		if a.phase != state.PhaseClosed {
			continue
		}
		for name := range a.free {
			expected[name] += min(1, float64(a.Invited)/float64(len(a.free)))
			if _, counted := a.Accepted[name]; counted || f.spec.OverSelectionPercent > 0 &&
				a.Invites(name) {
				took[name]++
			}
		}
	}
	minimum = 1
	for name, want := range expected {
		if want < fleetEnough {
			continue
		}
		minimum = min(minimum, took[name]/want)
		if took[name] < want/2 {
			f.t.Errorf("%s took part in %.0f rounds, %.0f were expected: %+v", name, took[name], want,
				f.nodes[name].habits)
		}
	}
	return minimum
}

// The same seed gives the same history, so that a failure can be reproduced.
func TestFleetReplays(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	once, again := runFleet(t, 6).attempts, runFleet(t, 6).attempts
	for i, a := range once {
		b := again[min(i, len(again)-1)]
		if a.phase != b.phase || !slices.Equal(a.Cohort, b.Cohort) || !a.opened.Equal(b.opened) ||
			!a.over.Equal(b.over) {
			t.Fatalf("attempt %d:\n%+v\n%+v", i, a, b)
		}
	}
}
