package simulate

import (
	"context"
	"errors"
	"path/filepath"
	"sync"

	"choir.example/fedavg"
	"choir.example/node"
)

// testbed connects an experiment to the real nodes that run it (fidelity: system). It supplies the
// nodes' examples, and lends them the buffers in which they train. Each set of buffers is called a
// slot. There is one slot per worker, and nodes take turns to use the slots.
type testbed struct {
	trial *trial
	slots chan *slot
	// updates saves computed updates to disk. It is nil if the run cannot be resumed.
	updates *updateStore
	sent    *sentLog
	// onFailure is called if a round fails to produce a model, and receives the cause. It may be
	// called more than once.
	onFailure func(round int, err error)

	mu      sync.Mutex // guards the fields below
	inUse   map[*node.Slot]*slot
	sampler *cohortSampler
	rounds  map[int]*roundState // rounds caches the state of recent rounds, by round number.
	// saturated holds, for each node, the number of coordinates in its latest update that were
	// outside the quantisation range.
	saturated map[string]int64
}

// slot holds the buffers in which one node at a time trains.
type slot struct {
	node.Slot
	worker worker
	node   string // name of the node that is using the slot
}

// newTestbed creates a testbed. It stores the state needed to resume the run in dir. If dir is
// empty, nothing is persisted.
func newTestbed(t *trial, dir string) (*testbed, error) {
	// The nodes need their own cohort sampler, because they may already be in a later round than
	// the one that the experiment is evaluating.
	own, err := newCohortSampler(t)
	if err != nil {
		return nil, err
	}
	b := &testbed{
		trial: t, slots: make(chan *slot, t.cfg.Workers), inUse: map[*node.Slot]*slot{}, sampler: own,
		rounds: map[int]*roundState{}, saturated: map[string]int64{},
	}
	sent := ""
	if dir != "" {
		if b.updates, err = openUpdateStore(filepath.Join(dir, "computed")); err != nil {
			return nil, err
		}
		sent = filepath.Join(dir, "sent.jsonl")
	}
	if b.sent, err = openSentLog(sent, t.resumedRound()); err != nil {
		return nil, err
	}
	for i := range t.cfg.Workers {
		b.slots <- &slot{Slot: node.Slot{Trainer: t.trainers.program(i)}, worker: worker{trial: t}}
	}
	return b, nil
}

// round returns the state of a round. The caller holds mu.
func (b *testbed) round(number int) *roundState {
	if c := b.rounds[number]; c != nil {
		return c
	}
	m := b.sampler.round(number)
	c := &roundState{number: number, available: map[string]bool{}, sampled: map[string]sampledNode{},
		computed: b.sent.nodes(number), failed: map[string]error{}}
	for _, p := range m.trainingNodes() {
		c.expected = append(c.expected, p.name)
	}
	if c.collusion = b.trial.newCollusion(m); c.collusion != nil {
		c.collusion.restore(b.updates)
	}
	for _, name := range b.sampler.candidates(m) {
		c.available[name] = true
	}
	for _, p := range m.sampled {
		c.sampled[p.name] = p
	}
	b.rounds[number] = c
	delete(b.rounds, number-2)
	return c
}

// Part implements node.Simulation.
func (b *testbed) Part(name, _ string, round uint64) (epochs int, absent string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	switch p, ok := b.round(int(round)).sampled[name]; {
	case !ok:
		return 0, "the experiment did not sample the node for this round"
	case p.nodeOutcome == outcomeDropped:
		return 0, "the experiment simulates a dropout of the node"
	case p.nodeOutcome == outcomeLate:
		return 0, "the experiment simulates a late update from the node"
	default:
		return p.epochs, ""
	}
}

// available reports whether a node can participate in a round.
func (b *testbed) available(_ string, round uint64, name string) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.round(int(round)).available[name]
}

// Take implements node.Simulation.
func (b *testbed) Take(ctx context.Context, name string) (*node.Slot, error) {
	select {
	case s := <-b.slots:
		place := b.trial.nodeIndex[name]
		s.worker.loadExamples("train", place, b.trial.parts[place])
		s.X, s.Y, s.node = s.worker.x, s.worker.y, name
		b.mu.Lock()
		defer b.mu.Unlock()
		b.inUse[&s.Slot] = s
		return &s.Slot, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// Computed implements node.Simulation. A node calls it after computing its update, or failing to do
// so.
//
// After a failure, the node waits until the run ends instead of leaving the round, and the
// coordinators never see the error. This keeps the round open on purpose. Otherwise, the
// coordinators could produce a model without the node's update, which would differ from the model
// that the experiment specifies.
func (b *testbed) Computed(
	name string, round uint64, u *fedavg.Update, err error,
) (forge func(ctx context.Context) (*fedavg.Update, error)) {
	if errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded) {
		// Training was cancelled because the run is stopping, which is not a failure. The node
		// trains again if the run is resumed.
		return nil
	}
	b.mu.Lock()
	c, steps := b.round(int(round)), b.stepsOf(name)
	b.mu.Unlock()
	b.record(c, name, err)
	switch {
	case err != nil:
		return waitForEnd
	case c.collusion == nil:
		return nil
	}
	return b.failRoundOnError(c, c.collusion.add(name, u, steps))
}

// stepsOf returns the step sizes of the quantisation grid that a node is currently training with,
// or nil if the node is not training. The caller holds mu.
func (b *testbed) stepsOf(name string) []int32 {
	for _, s := range b.inUse {
		if s.node == name {
			return s.Steps
		}
	}
	return nil
}

// Return implements node.Simulation.
func (b *testbed) Return(p *node.Slot) {
	b.mu.Lock()
	s := b.inUse[p]
	delete(b.inUse, p)
	b.saturated[s.node] = int64(p.Saturated())
	b.mu.Unlock()
	b.slots <- s
}

// sending records that a node is about to send its latest update.
func (b *testbed) sending(name string, round uint64, payload []byte) {
	b.mu.Lock()
	saturated := b.saturated[name]
	b.mu.Unlock()
	b.sent.add(sentUpdate{int(round), name, int64(len(payload)), saturated,
		b.trial.trainers.reportOf(name)})
	b.mu.Lock()
	c := b.rounds[int(round)]
	b.mu.Unlock()
	// Mark the node's update as computed. If the round's state does not exist yet, the update is
	// marked later, when that state is created from the log of sent updates (b.sent).
	if c != nil {
		b.record(c, name, nil)
	}
}

// missing returns the nodes, among those given, that have not computed their update for the round
// yet. Byzantine nodes need these updates for their attack. It returns nil if a later round has
// opened.
func (b *testbed) missing(round int, nodes []string) (missing []string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.isOver(round) {
		return nil
	}
	c := b.round(round).collusion
	if c == nil {
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, name := range nodes {
		if c.computed[name] == nil {
			missing = append(missing, name)
		}
	}
	return missing
}
