package simulate

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"choir.example/fedavg"
	"choir.example/internal/config/setting"
	"choir.example/internal/encoding/seeds"
	"choir.example/simulate/federation"
)

// outcome is what happens to a node that was drawn for a round.
type outcome int

const (
	inTime  outcome = iota // its update is in the next model, unless masks lose it
	dropped                // it never answers
	late                   // its update, if it sends one, arrives after the round is over
)

// drawnNode is a node that was drawn for a round.
type drawnNode struct {
	participant
	outcome
	sends   bool    // it sends an update, even if too late
	leaves  string  // step of a masked round at which it drops out after its keys; "": it stays
	arrives float64 // seconds after the round began
	before  int     // last round in which it was drawn, and got the model; 0: none
}

// participation says who is drawn for a round and what happens to them. It follows from the
// experiment and its seed alone, so both fidelities agree on it.
type participation struct {
	number     int
	drawn      []drawnNode // by name
	skipped    string      // why the round makes no model; empty if it makes one
	begin, end float64     // on the virtual clock

	groups, groupsCounted int   // of a masked round
	impossible            error // why the experiment cannot have such a round
}

// counted returns the nodes whose updates make the next model, by name. It returns none if the
// round is skipped.
func (m *participation) counted() []participant {
	return slices.DeleteFunc(m.trainers(), func(p participant) bool { return p.lost })
}

// trainers is like counted, with the nodes whose updates a masked round loses.
func (m *participation) trainers() (ps []participant) {
	if m.skipped != "" {
		return nil
	}
	for i := range m.drawn {
		if m.drawn[i].outcome == inTime {
			ps = append(ps, m.drawn[i].participant)
		}
	}
	return ps
}

// count returns how many nodes have an outcome.
func (m *participation) count(f outcome) (n int) {
	for i := range m.drawn {
		if m.drawn[i].outcome == f {
			n++
		}
	}
	return n
}

// sampler draws cohorts in order of rounds, because each round begins when the one before it ends.
type sampler struct {
	trial     *trial
	selection selection
	devices   []device // by node index; nil if nothing takes time and all nodes are always available
	payload   payload
	last      participation
	drawnIn   map[int]int // by node index: the last round in which it was drawn
}

// newSampler draws the devices, and refuses a fleet that cannot fill its rounds.
func newSampler(t *trial) (*sampler, error) {
	c := &sampler{trial: t, payload: payload{t.algorithm.ModelBytes(), t.carrier.updateBytes()}}
	var err error
	if c.selection, err = t.x.Cohort.selection(); err != nil {
		return nil, err
	}
	s := &t.x.Fleet
	if s.timed() || !s.Availability.always() {
		for i := range t.parts {
			c.devices = append(c.devices, s.deviceOf(t.cfg.Seed, federation.NodeName(i)))
		}
	}
	return c, c.check()
}

// check compares the fleet's settings with the rest of the experiment.
func (c *sampler) check() error {
	t, s := c.trial, &c.trial.x.Fleet
	if err := s.check(); err != nil {
		return err
	}
	if err := c.checkAsynchronous(); err != nil {
		return err
	}
	wanted := c.wanted()
	switch epochs := t.algorithm.Local.Epochs; {
	case s.Partial && s.Stragglers > 0 && epochs < 2:
		return setting.Errorf("fleet.stragglers",
			" with partial run fewer epochs than other nodes, so local: epochs must be at least 2 (it is %d)",
			epochs)
	case s.Least > t.cohortSize:
		return setting.Errorf("fleet.least", " is %d, want at most %d, the size of the cohort", s.Least,
			t.cohortSize)
	case wanted > len(t.parts):
		return setting.Errorf("fleet.over_selection",
			" is %v and would draw %d of %d nodes; want at most %.4g", s.OverSelection, wanted, len(t.parts),
			float64(len(t.parts))/float64(t.cohortSize)-1)
	}
	if _, ok := t.algorithm.Strategy.(fedavg.Asynchronous); ok {
		return nil // the rest concerns rounds
	}
	if err := t.algorithm.CheckCohort(t.cohortSize); err != nil {
		return err
	}
	if fastest := c.fastest(); s.Deadline > 0 && fastest > s.Deadline {
		return setting.Errorf("fleet.deadline",
			" is %v seconds, but the fastest node takes %.4g; want at least that", s.Deadline, fastest)
	}
	most := c.maxUpdates(wanted)
	switch {
	case most == 0:
		return setting.Errorf("fleet.dropout",
			" of %v and stragglers of %v leave none of %d updates; want each below 1", s.Dropout,
			s.Stragglers, wanted)
	case most < t.leastGroup():
		return setting.Errorf("privacy.updates", " is masked, which needs %d updates in a round, and at "+
			"most %d arrive; want more nodes, or a smaller hide_among", t.leastGroup(), most)
	case s.Least > most:
		return setting.Errorf("fleet.least",
			" is %d, but dropout of %v and stragglers of %v leave at most %d updates; want at most that",
			s.Least, s.Dropout, s.Stragglers, most)
	}
	return t.algorithm.CheckCohort(most)
}

// maxUpdates is the most updates that can arrive in a round if this many nodes are drawn.
func (c *sampler) maxUpdates(drawn int) int {
	s := &c.trial.x.Fleet
	away := int(s.Dropout * float64(drawn))
	if !s.Partial {
		away = max(away, c.selection.fewest(s.Stragglers, drawn))
	}
	return min(c.trial.cohortSize, drawn-away)
}

// wanted is how many nodes to draw for a round, if enough are available.
func (c *sampler) wanted() int {
	return int(math.Ceil(float64(c.trial.cohortSize)*(1+c.trial.x.Fleet.OverSelection) - 1e-9))
}

// fastest is the shortest time in which any node can answer, in seconds.
func (c *sampler) fastest() float64 {
	least, epochs := math.Inf(1), c.trial.algorithm.Local.Epochs
	if c.trial.x.Fleet.Partial {
		epochs = min(epochs, 1)
	}
	for node, d := range c.devices {
		least = min(least, d.transfer(c.payload)+d.train*float64(epochs*len(c.trial.parts[node])))
	}
	return least
}

// round returns who takes part in a round. It draws the rounds before it if needed.
func (c *sampler) round(number int) *participation {
	if number < c.last.number {
		c.last = participation{}
	}
	for c.last.number < number {
		c.drawNext()
	}
	return &c.last
}

// drawNext draws the next round.
func (c *sampler) drawNext() {
	t := c.trial
	m := participation{number: c.last.number + 1, begin: c.last.end}
	names := c.available(m.begin)
	goal := min(t.cohortSize, len(names))
	seed := t.seed(m.number)
	want := selected(goal, t.x.Fleet.OverSelection, len(names))
	drawn := c.selection.cohort(m.number, seed, names, want)
	if _, usual := c.selection.(seedSelection); usual && t.fixedSets() != nil && want < len(names) {
		drawn = drawSets(t.fixedSets(), seed, names, want)
	}
	for _, name := range slices.Sorted(slices.Values(drawn)) {
		m.drawn = append(m.drawn,
			drawnNode{participant: participant{name: name, node: t.nodeIndex[name]}, sends: true})
	}
	c.noteDrawn(&m)
	c.drawFailures(&m, seed, drawn)
	c.decideOutcomes(&m, goal, seed)
	if m.skipped == "" {
		m.impossible = t.carrier.settle(&m)
		if m.groups > 0 {
			m.skipped = c.tooFew(len(m.drawn), len(m.counted()))
		}
	}
	c.last = m
}

// available returns the names of the nodes that can take part, in order of their index.
func (c *sampler) available(clock float64) []string {
	t := c.trial
	a := t.x.Fleet.Availability
	if a.always() {
		return t.names
	}
	var names []string
	for _, name := range t.names {
		if a.available(t.cfg.Seed, name, c.devices[t.nodeIndex[name]], clock) {
			names = append(names, name)
		}
	}
	return names
}

// candidates returns the nodes from which a federation draws the cohort. If the experiment draws in
// a way of its own, these are the nodes that it drew.
func (c *sampler) candidates(m *participation) (names []string) {
	sets := c.trial.fixedSets() != nil || c.trial.groupsAreSets(1) // a federation's would differ
	if _, same := c.selection.(seedSelection); same && !sets {
		return c.available(m.begin)
	}
	for i := range m.drawn {
		names = append(names, m.drawn[i].name)
	}
	return names
}

// selected is how many nodes to draw for a goal.
func selected(goal int, over float64, fleet int) int {
	return min(int(math.Ceil(float64(goal)*(1+over)-1e-9)), fleet)
}

// decideOutcomes decides whose updates arrive in time, and when the round ends.
func (c *sampler) decideOutcomes(m *participation, goal int, seed uint64) {
	s := &c.trial.x.Fleet
	for i := range m.drawn {
		c.setArrival(&m.drawn[i], m.number)
	}
	arrivals := m.arrivals(seed)
	for _, d := range arrivals[min(goal, len(arrivals)):] {
		d.outcome = late // the goal was reached before
	}
	arrivals = arrivals[:min(goal, len(arrivals))]
	took := 0.0
	if n := len(arrivals); n > 0 {
		took = arrivals[n-1].arrives
	}
	if s.Deadline > 0 && len(arrivals) < min(goal, len(m.drawn)) {
		took = s.Deadline // the round waits for the missing ones
	}
	m.skipped = c.tooFew(len(m.drawn), len(arrivals))
	if len(m.drawn) < max(s.Least, 1) &&
		!s.Availability.always() {
		took = max(took, 3600-math.Mod(m.begin, 3600)) // the next hour may bring other nodes
	}
	m.end = m.begin + max(took, s.Interval)
}

// tooFew says why a round with few updates makes no model. It is empty if the round makes one.
func (c *sampler) tooFew(drawn, updates int) string {
	least := max(c.trial.x.Fleet.Least, c.trial.leastGroup())
	switch {
	case drawn < least:
		return fmt.Sprintf("%d of %d nodes are available, at least %d are needed", drawn,
			len(c.trial.parts), least)
	case updates < least:
		return fmt.Sprintf("%d of %d updates arrived, at least %d are needed", updates, drawn, least)
	case c.trial.algorithm.Rule != nil:
		if err := c.trial.algorithm.Rule.Check(updates); err != nil {
			return err.Error()
		}
	}
	return ""
}

// drawFailures draws who drops out and who does not finish all epochs. drawn is in the order of
// drawing.
func (c *sampler) drawFailures(m *participation, seed uint64, drawn []string) {
	s := &c.trial.x.Fleet
	of := func(name string) *drawnNode {
		at, _ := slices.BinarySearchFunc(m.drawn, name,
			func(d drawnNode, name string) int { return cmp.Compare(d.name, name) })
		return &m.drawn[at]
	}
	for _, slow := range c.selection.stragglers(m.number, seed, drawn, s.Stragglers,
		c.trial.algorithm.Local.Epochs) {
		d := of(slow.name)
		if s.Partial {
			d.epochs = slow.epochs
		} else {
			d.outcome, d.sends = late, false
		}
	}
	for _, name := range drawShare("dropout", m.number, seed, drawn, s.Dropout) {
		d := of(name)
		if d.leaves = c.trial.carrier.leaves(seed, name); d.leaves == "" || d.outcome != inTime {
			d.outcome, d.sends = dropped, false
		}
	}
}

// shareOf is a share of n. If it is not a whole number, it is rounded up or down at random, so that
// the mean is exact.
func shareOf(share float64, n int, seed uint64) int {
	exact := share * float64(n)
	if whole := math.Round(exact); math.Abs(exact-whole) < 1e-9 {
		return int(whole)
	}
	return int(exact + uniform("choir/part/v1", seed, "", 0))
}

// setArrival sets when an update arrives. One that would miss the deadline has fewer epochs or is
// late.
func (c *sampler) setArrival(d *drawnNode, round int) {
	if c.devices == nil {
		return
	}
	s, node := &c.trial.x.Fleet, c.devices[d.node]
	epoch := node.train * float64(len(c.trial.parts[d.node]))
	epochs := cmp.Or(d.epochs, c.trial.algorithm.Local.Epochs)
	transfer := node.transfer(c.expectedPayload(d.before, round))
	d.arrives = transfer + float64(epochs)*epoch
	if d.outcome != inTime || s.Deadline == 0 || d.arrives <= s.Deadline {
		return
	}
	if fit := (s.Deadline - transfer) / epoch; s.Partial && fit >= 1 {
		d.epochs = int(fit)
		d.arrives = transfer + float64(d.epochs)*epoch
		return
	}
	d.outcome = late
}

// arrivals returns the updates that arrive in time, in order of arrival. The seed decides between
// updates that arrive at the same time.
func (m *participation) arrivals(seed uint64) []*drawnNode {
	var in []*drawnNode
	for i := range m.drawn {
		if m.drawn[i].outcome == inTime {
			in = append(in, &m.drawn[i])
		}
	}
	slices.SortFunc(in, func(a, b *drawnNode) int {
		return cmp.Or(cmp.Compare(a.arrives, b.arrives),
			cmp.Compare(seeds.Derive("choir/arrival/v1", seed, a.name, 0),
				seeds.Derive("choir/arrival/v1", seed, b.name, 0)))
	})
	return in
}

// roundSummary says how a round ended and what it cost.
type roundSummary struct {
	dropped, late         int
	groups, groupsCounted int
	skipped               string
	seconds               float64 // on the virtual clock, at the round's end
	received, tooLate     int64   // bytes of models sent to nodes, and of updates that do not count
}

func (c *sampler) summary(round int) roundSummary {
	m := c.round(round)
	a := roundSummary{
		dropped: m.count(dropped), late: m.count(late), skipped: m.skipped, seconds: m.end,
		groups: m.groups, groupsCounted: m.groupsCounted,
	}
	for i := range m.drawn {
		d := &m.drawn[i]
		a.received += c.download(d.before, round, c.trial.differences.of)
		if d.sends && (d.outcome != inTime || d.lost || m.skipped != "") {
			a.tooLate += c.payload.up
		}
		if d.outcome == inTime && d.leaves != "" {
			a.dropped++
		}
	}
	return a
}
