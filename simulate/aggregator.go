package simulate

import (
	"cmp"
	"crypto/ed25519"
	"fmt"
	"math/rand/v2"
	"sync"

	"choir.example/fedavg"
	"choir.example/internal/encoding/seeds"
	"choir.example/internal/job/mechanism"
	"choir.example/internal/job/updatecodec"
	"choir.example/internal/secagg"
)

// aggregator simulates how nodes encode updates and how coordinators sum them, with or without
// secure aggregation.
type aggregator interface {
	// needsAllUpdates reports whether the `add` method needs all updates of a round at once.
	needsAllUpdates() bool
	// add returns the sum of a round's updates, and the total size of the updates in bytes. It
	// returns secagg.ErrWrapped if a masked sum overflows. It may also store the next round's
	// quantisation step sizes in m. The caller must not use the updates afterwards.
	add(m *mathRound) (sum *fedavg.Sum, sent int64, err error)
	// dropoutStep is called for a node that drops out of a round. It returns the step of the secure
	// aggregation protocol at which that happens, or "" if the node drops out at the start.
	dropoutStep(seed uint64, name string) (step string)
	// resolveGroups decides which of a round's on-time updates are included in the sum. With secure
	// aggregation, an update is lost if too few members of its group remain. Implementations must
	// be safe for concurrent use.
	resolveGroups(m *participation) error
	// roundRequirements returns the minimum cohort size and the number of attempts per round. They
	// apply when the experiment runs real coordinators and nodes (fidelity: system).
	roundRequirements() (minN, attempts int)
	// formSets divides the nodes into fixed sets, whose evaluations are always summed together. It
	// returns nil if the experiment needs no fixed sets.
	formSets(validates map[string]bool) ([][]string, error)
	// updateBytes estimates the size of an update before any update has been computed.
	updateBytes() int64
}

// setUpAggregator selects plain or secure aggregation according to the privacy settings.
func (t *trial) setUpAggregator() error {
	t.aggregator = plainAggregator{t}
	if t.masks().On {
		t.aggregator = &secureAggregator{trial: t, keys: map[string]secagg.Announcement{}}
	}
	return nil
}

func (t *trial) masks() mechanism.Masks { return mechanism.MasksOf(t.exp.Privacy) }

// minGroupSize returns the minimum number of updates in a sum: the smallest allowed group with
// secure aggregation, and 1 without.
func (t *trial) minGroupSize() int {
	if m := t.masks(); m.On {
		return max(m.LeastSum(), secagg.MinGroup)
	}
	return 1
}

// plainAggregator sums unmasked updates, which coordinators can see individually.
type plainAggregator struct{ *trial }

func (plainAggregator) needsAllUpdates() bool { return false }

func (c plainAggregator) updateBytes() int64 { return c.algorithm.UpdateBytes() }

func (c plainAggregator) add(m *mathRound) (_ *fedavg.Sum, sent int64, err error) {
	shape := c.algorithm.InTiles(m.tiles).ShapeIn(uint64(m.number))
	sum := fedavg.NewSum(shape)
	for _, u := range m.updates {
		if err = u.Check(shape); err == nil {
			err = sum.Add(u.Update)
		}
		if err != nil {
			return nil, 0, fmt.Errorf("%s: %w", u.Node, err)
		}
		sent += int64(u.Bytes())
	}
	return sum, sent, nil
}

// secureAggregator simulates secure aggregation. It forms the groups of a masked round and
// quantises updates as real nodes do. It omits the masks, because they cancel in the sum.
type secureAggregator struct {
	*trial
	mu sync.Mutex // guards keys
	// keys caches each node's public keys by node name. They can be reused in every round, because
	// the simulation never computes masks from them.
	keys map[string]secagg.Announcement
}

const allNodes = ^secagg.Set(0)

func (*secureAggregator) needsAllUpdates() bool { return true }

func (c *secureAggregator) updateBytes() int64 {
	// Use the size of an update in round 2. Round 1 is not typical, because some models send counts
	// in it instead of parameter changes.
	a := c.algorithm
	if a.Tiles(2) {
		a = a.InLaterRound(c.newPlan(c.initialParams()))
	}
	return updatecodec.Training(a, 2).TypicalBytes()
}

func (c *secureAggregator) add(m *mathRound) (_ *fedavg.Sum, sent int64, failure error) {
	r, held := updatecodec.Training(c.algorithm.InTiles(m.tiles), uint64(m.number)),
		map[string]*updatecodec.PendingUpdate{}
	r.Steps = m.steps
	var members []secagg.Member
	for i, u := range m.updates {
		own := r
		// Without differential privacy, the update's weight is its number of rows, rounded up. In a
		// private job, the weight is already a count with noise added.
		if !c.exp.Privacy.Protects() {
			own = r.SetCoarseWeight(u.Update)
		}
		h, err := own.NewPending(u.Update, c.nodeSeed(m.number, u.Node))
		if err != nil {
			return nil, 0, fmt.Errorf("%s: %w", u.Node, err)
		}
		// Keep only the copy of the update (h), so that the original's memory can be freed.
		held[u.Node], m.updates[i].Update = h, nil
		members = append(members, secagg.Member{Name: u.Node, Weight: h.Weight()})
	}
	roster, err := c.formGroups(m.number, members)
	if err != nil {
		return nil, 0, err
	}
	all, counted := fedavg.NewSum(r.Shape), map[string]bool{}
	for _, p := range c.participation(m.number).counted() {
		counted[p.name] = true
	}
	for _, g := range roster.Groups {
		var group []*updatecodec.PendingUpdate
		var weights []uint64
		for _, member := range g.Members {
			if counted[member.Name] {
				group, weights = append(group, held[member.Name]), append(weights, member.Weight)
			}
		}
		if len(group) == 0 {
			continue
		}
		sent += int64(len(group)) * r.ForRosterGroup(g).MaskedBytes(g.Unit, false, g.Weights(allNodes)...)
		sum, err := r.ForRosterGroup(g).Unmasked(g.Unit, false, group...)
		if err == nil && sum.Tiles != nil {
			m.sizes = m.sizes.Observe(sum.Tiles, weights)
		}
		if err == nil {
			m.nextSteps, err = r.NextSteps(m.nextSteps, sum, weights), all.Merge(sum)
		}
		// Remember the first error but continue, so that the bytes sent by the remaining groups are
		// still counted.
		failure = cmp.Or(failure, err)
	}
	return all, sent, failure
}

func membersOf(nodes []participant) (members []secagg.Member) {
	for _, p := range nodes {
		members = append(members, secagg.Member{Name: p.name, Weight: 1})
	}
	return members
}

// formGroups forms the secure aggregation groups in the same way as a federation's leader.
func (c *secureAggregator) formGroups(round int, members []secagg.Member) (*secagg.Roster, error) {
	var nodes []*secagg.Announcement
	for _, m := range members {
		a, err := c.announcement(m.Name)
		if err != nil {
			return nil, err
		}
		a.Weight = m.Weight
		nodes = append(nodes, &a)
	}
	sets := secagg.Sets{Whole: c.groupsAreSets(round)}
	roster, _, _ := sets.Arrange(jobName, [32]byte{}, updatecodec.Terms(c.masks()), nodes)
	return roster, nil
}

// announcement returns a node's public keys. The simulation only requires them to be unique.
func (c *secureAggregator) announcement(name string) (secagg.Announcement, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if a, ok := c.keys[name]; ok {
		return a, nil
	}
	var seed [32]byte
	copy(seed[:], name)
	key := ed25519.NewKeyFromSeed(seed[:])
	n, err := secagg.NewNode(secagg.Config{Key: key, Weight: 1, Job: updatecodec.Terms(c.masks())},
		rand.NewChaCha8(seed))
	if err != nil {
		return secagg.Announcement{}, err
	}
	a, err := secagg.ReadKeys([32]byte{}, name, key.Public().(ed25519.PublicKey), n.Keys())
	if err != nil {
		return secagg.Announcement{}, err
	}
	c.keys[name] = *a
	return *a, nil
}

// nodeSeed returns a node's seed for a round, derived in the same way as on a real node.
func (t *trial) nodeSeed(round int, name string) uint64 {
	return seeds.Derive("choir/node/v1", t.seed(round), name, uint64(round))
}
