package federation

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"choir.example/coordinator"
	"choir.example/fedavg"
	"choir.example/internal/eval/review"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/job/updatecodec"
	"choir.example/internal/secagg"
	"choir.example/model"
	"choir.example/node"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

// curious is an honest-but-curious coordinator: it follows the protocol but records everything.
// Afterwards it unmasks every sum that it can, including those of abandoned attempts and of groups
// that were not counted.
type curious struct {
	*shops
	spec     *choirv1.JobSpec
	away     atomic.Bool // true while a node is offline, so that no second node is stopped
	vanished chan string // receives nodes that stopped in the middle of a round
	absences int         // number of such stops
	closed   int         // number of sets whose second inputs stayed masked because one was missing

	mu       sync.Mutex // guards attempts
	attempts map[attemptKey]*heard
}

type attemptKey struct {
	round   uint64
	attempt uint32
}

// heard holds the messages that the coordinator received in one attempt. The maps are keyed by
// node.
type heard struct {
	roster            *secagg.Roster // nil if the attempt ended before its sharers were fixed
	shares            []secagg.Messages
	payloads, answers map[string][]byte

	opened    *audit.RoundOpened
	began     uint64 // RunPlanned.Began of the attempt's run
	survivors []uint64

	// plain holds the nodes' payloads before masking. They are used only to check the coordinator's
	// conclusions.
	plain map[string][]byte
}

// listen makes c record every message that the federation's coordinators receive.
func (c *curious) listen(s *shops, cfg *FederationConfig) {
	c.shops, c.attempts = s, map[attemptKey]*heard{}
	cfg.Coordinator.Shared = func(
		_ string, e coordinator.RoundEvent, roster *secagg.Roster, shares []secagg.Messages,
	) {
		c.note(e.Round, e.Attempt, func(h *heard) { h.roster, h.shares = roster, shares })
	}
	cfg.Coordinator.Answered = func(_ string, e coordinator.RoundEvent, name string, answer []byte) {
		c.note(e.Round, e.Attempt, func(h *heard) { h.answers[name] = bytes.Clone(answer) })
	}
	cfg.tuneNode = func(n *node.Config, deps *node.Deps) {
		s.tune(n, deps)
		deps.Observe.Sending = func(_ string, round uint64, attempt uint32, payload []byte) {
			c.note(round, attempt, func(h *heard) { h.payloads[n.Name] = bytes.Clone(payload) })
		}
		deps.Observe.Holding = func(job string, round uint64, attempt uint32, payload []byte) {
			s.kept.Holding(job, round, attempt, payload)
			c.note(round, attempt, func(h *heard) { h.plain[n.Name] = payload })
		}
	}
}

func (c *curious) note(round uint64, attempt uint32, change func(*heard)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	key := attemptKey{round, attempt}
	if c.attempts[key] == nil {
		c.attempts[key] = &heard{payloads: map[string][]byte{}, answers: map[string][]byte{},
			plain: map[string][]byte{}}
	}
	change(c.attempts[key])
}

// read attaches the audit log's records to the attempts, and returns the attempts that have
// sharers.
func (c *curious) read() (all []*heard) {
	began := uint64(0)
	for _, r := range c.records() {
		switch r := r.(type) {
		case *audit.RunPlanned:
			began = r.Began
		case *audit.RoundOpened:
			c.note(r.Round, r.Attempt, func(h *heard) { h.opened, h.began = r, began })
		case *audit.SharersFixed:
			c.note(r.Round, r.Attempt, func(h *heard) { all = append(all, h) })
		case *audit.GroupsConfirmed:
			c.note(r.Round, r.Attempt, func(h *heard) { h.survivors = r.Survivors })
		}
	}
	return all
}

// figures holds lists of numbers that are summed over nodes, keyed by kind (such as "statistics").
type figures map[string][]int64

// ledger holds all sums of one kind of value, and each node's true values in each attempt.
type ledger struct {
	sums []equation
	own  map[string][][]int64
}

// ledgers unmasks all sums and groups them by kind of value. The job must have ended.
func (c *curious) ledgers() map[string]*ledger {
	job, err := jobspec.Parse(c.spec, nil)
	c.must(err)
	all := map[string]*ledger{}
	of := func(kind string) *ledger {
		if all[kind] == nil {
			all[kind] = &ledger{own: map[string][][]int64{}}
		}
		return all[kind]
	}
	for _, h := range c.read() {
		o := h.opened
		for _, payload := range h.plain {
			p, err := fedavg.DecodePayload(payload)
			c.must(err)
			job = job.ForScalars(p.Scalars, len(o.Candidates))
		}
		tiled := job.InTiles(c.kept.TilePlan("job", o.Round, o.Attempt))
		round := tiled.Since(h.began).Round(choirv1.RoundKind(o.RoundKind), o.Round, len(o.Candidates))
		for name, payload := range h.plain {
			p, err := fedavg.DecodePayload(payload)
			c.must(err)
			shape := round.Shape
			shape.Tiles = nil // gradients are no figures
			p.Tiles = nil
			own := fedavg.NewSum(shape)
			c.must(own.Add(&p.Update))
			for kind, numbers := range figuresOf(round, own) {
				of(kind).own[name] = append(of(kind).own[name], numbers)
			}
		}
		c.open(h, round, func(nodes []string, sums figures) {
			for kind, numbers := range sums {
				of(kind).sums = append(of(kind).sums, equation{nodes, numbers})
			}
		})
	}
	return all
}

// open calls found with each sum that can be recovered from an attempt's messages.
func (c *curious) open(h *heard, round updatecodec.Round, found func([]string, figures)) {
	var sharers []secagg.Set
	for _, shares := range h.shares {
		sharers = append(sharers, shares.Senders())
	}
	adder, err := round.Masked(h.roster, sharers)
	c.must(err)
	firsts, seconds := map[string][]byte{}, map[string][]byte{}
	for name, payload := range h.payloads {
		first, second := splitPayload(payload, adder.View(adder.Group(name)).Digest())
		firsts[name] = first
		if len(second) > 0 {
			seconds[name] = second
		}
	}
	c.openSecondInputs(seconds, func(nodes []string, e model.Evaluation) {
		found(nodes, figures{"evaluation": totals(e)})
	})
	for group, survivors := range h.survivors {
		g := h.roster.Groups[group]
		var nodes []string
		masked, answers := adder.NewSum(), make(secagg.Messages, len(g.Members))
		for i := range secagg.Set(survivors).All() {
			name := g.Members[i].Name
			nodes, answers[i] = append(nodes, name), h.answers[name]
			_, err := masked.AddFrom(bytes.NewReader(firsts[name]), int64(len(firsts[name])))
			c.must(err)
		}
		if answers.Senders().Len() >= g.Threshold() {
			sum, _, err := adder.Unmask(c.t.Context(), group, masked, h.shares[group], answers)
			c.must(err)
			found(nodes, figuresOf(round, sum))
		}
	}
}

// figuresOf returns the values in a sum that describe rows. Gradients are excluded.
func figuresOf(round updatecodec.Round, sum *fedavg.Sum) figures {
	all := figures{}
	if round.Shape.Review != nil {
		all["review"] = sum.Scalars[:3*review.Bands] // row counts by age, which are the same in every run
	} else if len(sum.Vectors) == 0 && round.Shape.Tiles == nil && len(sum.Scalars) > 0 {
		all["statistics"] = sum.Scalars
	}
	if len(sum.Evaluations) > 0 && sum.Evaluations[0].Examples > 0 {
		all["evaluation"] = totals(sum.Evaluations[0])
	}
	if round.Tally == nil {
		return all
	}
	for _, span := range round.Tally.Bounds(1) {
		for k := range span.Len {
			at := span.At + k*span.Stride
			x := sum.Vectors[0][at]
			if span.High > 0 {
				x += sum.Vectors[0][span.High+at] << 16
			}
			all["tally"] = append(all["tally"], x)
		}
	}
	return all
}

// totals returns an evaluation's number of rows, its number of positive rows, and its other sums.
// For a numeric label, those include the sums of the labels and of their squares.
func totals(e model.Evaluation) []int64 {
	var positives int64
	for _, n := range e.Positives {
		positives += n
	}
	return append([]int64{e.Examples, positives}, e.Sums...)
}

// repeating keeps only the coordinates that each node sent unchanged in all rounds, and that are
// not zero on every node. A coordinator can tell from the algorithm which coordinates these are.
func (l *ledger) repeating() (sums []equation, truth map[string][]int64) {
	var first []int64
	varies, used := map[int]bool{}, map[int]bool{}
	for _, rounds := range l.own {
		first = rounds[0]
		for _, numbers := range rounds {
			for i, x := range numbers {
				varies[i], used[i] = varies[i] || x != first[i], used[i] || x != 0
			}
		}
	}
	pick := func(numbers []int64) (picked []int64) {
		for i, x := range numbers {
			if used[i] && !varies[i] {
				picked = append(picked, x)
			}
		}
		return picked
	}
	truth = map[string][]int64{}
	for name, rounds := range l.own {
		truth[name] = pick(rounds[0])
	}
	for _, e := range l.sums {
		sums = append(sums, equation{e.nodes, pick(e.sum)})
	}
	return sums, truth
}

// finding describes what the sums of one kind of value reveal.
type finding struct {
	sums     int
	sets     [][]string // distinct sets of nodes that were summed
	isolated []string   // nodes whose true values can be derived from the sums
}

// solve solves the sums for individual nodes' values. It fails the test unless every sum and every
// solution matches the true values.
func (c *curious) solve() map[string]finding {
	findings := map[string]finding{}
	for kind, l := range c.ledgers() {
		sums, truth := l.repeating()
		f := finding{sums: len(sums)}
		for _, e := range sums {
			want := make([]int64, len(e.sum))
			for _, name := range e.nodes {
				for i, x := range truth[name] {
					want[i] += x
				}
			}
			if len(want) == 0 || !slices.Equal(e.sum, want) {
				c.t.Fatalf("%s of %v: the sum is %v, want %v", kind, e.nodes, e.sum, want)
			}
			if !slices.ContainsFunc(f.sets, func(s []string) bool { return slices.Equal(s, e.nodes) }) {
				f.sets = append(f.sets, e.nodes)
			}
		}
		solved, err := solve(sums)
		c.must(err)
		f.isolated = slices.Sorted(maps.Keys(solved))
		for _, name := range f.isolated {
			if !slices.Equal(solved[name], truth[name]) {
				c.t.Fatalf("%s of %s: solved as %v, want %v", kind, name, solved[name], truth[name])
			}
			c.t.Logf("%s of %s: %.70s", kind, name, fmt.Sprint(solved[name]))
		}
		c.t.Logf("%s: %d sums of %d sets isolate %d nodes", kind, f.sums, len(f.sets), len(solved))
		findings[kind] = f
	}
	return findings
}
