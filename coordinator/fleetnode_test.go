package coordinator

import (
	"context"
	"crypto/sha256"
	"crypto/x509"
	"fmt"
	"math"
	"math/rand/v2"
	"sync"
	"time"

	"choir.example/coordinator/internal/attempt"
	"choir.example/coordinator/internal/intake"
	"choir.example/fedavg"
	"choir.example/internal/job/updatecodec"
	"choir.example/internal/platform/pause"
	"choir.example/internal/protocol"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// habits describes how a node of a fleet behaves.
type habits struct {
	pace   time.Duration // median time for a task
	tires  time.Duration // after this time the node is permanently up to 8 times slower; 0 means never
	late   float64       // share of its tasks that take 10 to 100 times as long
	alive  time.Duration // mean time until the node is killed; 0 means never
	away   time.Duration // approximate downtime after a kill; 0 means permanent
	empty  time.Duration // the node has no data until this time
	from   time.Duration // time of day at which its training hours start
	awake  time.Duration // length of its training hours; 0 means all day
	leaves bool          // outside those hours the node is switched off rather than idle
}

const day = 24 * time.Hour

// fleetNode simulates a node as coordinators see it: it polls, spends some time on a task and sends
// an update. It skips TLS, sealing and training.
type fleetNode struct {
	habits
	name string
	f    *fleet
	rng  *rand.Rand

	mu      sync.Mutex // guards the fields below
	on      bool
	lives   int        // incremented on each start and each stop
	open    bool       // the node is willing to accept a task
	working attempt.ID // the zero value between tasks
	idle    time.Time  // when the node last stopped working on an attempt or went offline
}

// live runs and restarts the node until ctx is done.
func (n *fleetNode) live(ctx context.Context) {
	connection := n.f.c.presence.NoteConnection
	for ctx.Err() == nil {
		life, kill := context.WithCancel(ctx)
		if n.alive > 0 {
			life, kill = context.WithTimeout(ctx, time.Duration(float64(n.alive)*n.rng.ExpFloat64()))
		}
		connection(n.name, true)
		n.set(func() { n.on, n.idle, n.lives = true, time.Now(), n.lives+1 })
		away := n.run(life)
		killed := life.Err() != nil
		kill()
		n.set(func() {
			n.on, n.open, n.working, n.idle, n.lives = false, false, attempt.ID{}, time.Now(),
				n.lives+1
		})
		connection(n.name, false)
		if killed {
			if away = time.Duration(float64(n.away) * n.rng.ExpFloat64()); away == 0 {
				return
			}
		}
		pause.For(ctx, away)
	}
}

// run polls and works until the node is killed, or switched off for some time.
func (n *fleetNode) run(ctx context.Context) (away time.Duration) {
	ctx = context.WithValue(ctx, identityKey{}, seal.Identity{Role: seal.RoleNode, Name: n.name,
		Certificate: &x509.Certificate{}})
	var finished []*choirv1.RoundKey
	var declined []*choirv1.Decline
	for ctx.Err() == nil {
		req := &choirv1.PollRequest{Roster: 1, WaitMs: 20_000, Protocol: protocol.Current,
			Finished: finished, Declined: declined}
		sleeps := n.sleeps()
		req.Resting = sleeps > 0
		req.Leaving = req.Resting && n.leaves
		empty := time.Since(n.f.began) < n.empty
		if empty {
			req.Unfit = []*choirv1.Unfit{{Job: n.f.spec.Name, Reason: "the node has no data"}}
		}
		n.set(func() { n.open = !req.Resting && !empty })
		reply, err := nodesService{Coordinator: n.f.c}.Poll(ctx, req)
		if req.Leaving {
			return sleeps
		}
		if ctx.Err() != nil {
			return 0
		}
		if err != nil {
			n.f.t.Errorf("%s polls: %v", n.name, err)
			return 0
		}
		declined = nil
		if reply.Task == nil {
			pause.For(ctx, 50*time.Millisecond)
			continue
		}
		finished = []*choirv1.RoundKey{reply.Task.Key}
		if empty {
			declined = []*choirv1.Decline{{Key: reply.Task.Key, Reason: "the node has no data"}}
			continue
		}
		n.do(ctx, reply.Task)
	}
	return 0
}

// do waits for the simulated duration of a task and then sends the update.
func (n *fleetNode) do(ctx context.Context, task *choirv1.Task) {
	needed := float64(n.pace) * math.Exp(.15*n.rng.NormFloat64())
	if n.tires > 0 && time.Since(n.f.began) > n.tires {
		needed = min(8*needed, .4*float64(n.f.spec.DurationMs)*float64(time.Millisecond))
	}
	if n.rng.Float64() < n.late {
		needed *= math.Pow(10, 1+n.rng.Float64())
	}
	n.set(func() { n.working = attempt.Of(task.Key) })
	pause.For(ctx, time.Duration(needed))
	n.set(func() { n.working, n.idle = attempt.ID{}, time.Now() })
	if ctx.Err() == nil {
		n.send(ctx, task)
	}
}

// send retries an update until it has an outcome, as real nodes do.
func (n *fleetNode) send(ctx context.Context, task *choirv1.Task) {
	err := n.upload(ctx, task)
	for tries := 1; status.Code(err) == codes.Unavailable && tries < 10; tries++ {
		pause.For(ctx, time.Second)
		err = n.upload(ctx, task)
	}
	if err != nil && ctx.Err() == nil {
		n.f.t.Errorf("%s sends an update: %v", n.name, err)
	}
}

// upload runs the part of Upload that follows receiving, decrypting and verifying an envelope.
func (n *fleetNode) upload(ctx context.Context, task *choirv1.Task) error {
	c, key := n.f.c, attempt.Of(task.Key)
	service := nodesService{Coordinator: c}
	defer c.presence.BeginCall(n.name)()
	s, err := service.awaitAttempt(ctx, key)
	if err != nil {
		return nil // the round is over
	}
	u := &intake.Update{
		Digest: sha256.Sum256(fmt.Append(nil, n.name, key)), Dropped: make(chan struct{}),
		Node: n.name, Weight: n.f.update.Weight,
		Plain: (&fedavg.Payload{Header: fedavg.Header{Node: n.name}, Update: n.f.update}).Encode(),
		// There is no envelope, so the batch is stored as a sum.
		SealedTo: func([]string) bool { return false },
	}
	if !service.outcome(s, key, n.name, u.Digest).GetPending() {
		return nil
	}
	j := s.Jobs[key.Job]
	p, err := c.rounds.ParsedJob(j)
	if err != nil {
		return err
	}
	r := j.Find(key.Round, key.Number)
	shape, err := c.rounds.Shape(j, r)
	if err == nil {
		u, err = c.rounds.Collector(key, updatecodec.Plain(shape), p.PerUpdate(r)).Add(u)
	}
	if err == nil {
		_, err = service.awaitOutcome(ctx, key, n.name, u.Digest, u.Dropped)
	}
	return err
}

func (n *fleetNode) set(change func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	change()
}

// sleeps returns the time until the node's training hours start, or 0 during those hours.
func (n *fleetNode) sleeps() time.Duration {
	since := (time.Duration(time.Now().UnixNano())%day - n.from + day) % day
	if n.awake == 0 || since < n.awake {
		return 0
	}
	return day - since
}

// free reports whether the node is available for an attempt that has just opened. A node that is
// still working on another attempt is late, and is not available.
func (n *fleetNode) free(key attempt.ID) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.on && n.open && (n.working == attempt.ID{} || n.working == key)
}

func (n *fleetNode) life() int {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.lives
}

// until returns the time at which the node stopped working on an attempt, or the current time if it
// is still working on it.
func (n *fleetNode) until(key attempt.ID) time.Time {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.working == key {
		return time.Now()
	}
	return n.idle
}

// between returns a random duration from a log-uniform distribution.
func between(rng *rand.Rand, low, high time.Duration) time.Duration {
	return time.Duration(float64(low) * math.Pow(float64(high)/float64(low), rng.Float64()))
}
