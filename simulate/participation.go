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

// nodeOutcome is what happens to a node that was sampled for a round.
type nodeOutcome int

const (
	// outcomeOnTime means that the node responds in time. Its update is aggregated, unless secure
	// aggregation has to exclude it.
	outcomeOnTime  nodeOutcome = iota
	outcomeDropped             // the node never responds
	outcomeLate                // the update, if any, arrives after the round has ended
)

// sampledNode is a node that was sampled for a round.
type sampledNode struct {
	participant
	nodeOutcome
	sends bool // true if the node sends an update, even a late one
	// dropoutStep names the step of a masked round at which the node drops out. It is empty unless
	// the node drops out after it has sent its keys.
	dropoutStep string
	// arrivalTime is when the node's update arrives, in seconds since the start of the round.
	arrivalTime float64
	lastRound   int // last round in which the node was sampled and received the model; 0 if none
}

// participation records which nodes are sampled for a round and what happens to them. It depends
// only on the experiment and its seed, and not on whether the experiment runs real nodes.
type participation struct {
	number     int
	sampled    []sampledNode // sorted by name
	skipReason string        // why the round produces no model; empty if it produces one
	begin, end float64       // start and end of the round, in simulated seconds

	// groups is the number of secure aggregation groups that were formed. groupsCounted is the
	// number of those groups whose sum could be unmasked.
	groups, groupsCounted int
	err                   error // non-nil if the experiment's settings do not allow this round
}

// counted returns the nodes whose updates are aggregated into the next model, sorted by name. It
// returns nil if the round is skipped.
func (m *participation) counted() []participant {
	return slices.DeleteFunc(m.trainingNodes(), func(p participant) bool { return p.lost })
}

// trainingNodes returns the nodes that train in the round and are not late, or nil if the round is
// skipped. In a masked round, this includes nodes whose updates are excluded from the sum, for
// example because their group cannot be unmasked.
func (m *participation) trainingNodes() (ps []participant) {
	if m.skipReason != "" {
		return nil
	}
	for i := range m.sampled {
		if m.sampled[i].nodeOutcome == outcomeOnTime {
			ps = append(ps, m.sampled[i].participant)
		}
	}
	return ps
}

// count returns the number of nodes with the given outcome.
func (m *participation) count(f nodeOutcome) (n int) {
	for i := range m.sampled {
		if m.sampled[i].nodeOutcome == f {
			n++
		}
	}
	return n
}

// cohortSampler samples the cohort of each round. It works through the rounds in order, because
// each round starts when the previous one ends.
type cohortSampler struct {
	trial    *trial
	selector selector
	// devices holds the speed, bandwidth and time zone of each node, by node index. It is nil if
	// the experiment simulates neither durations nor availability.
	devices     []device
	payload     payloadSize
	last        participation
	lastSampled map[int]int // last round in which each node was sampled, by node index
	// contributions counts the rounds that each device has paid for under central noise.
	contributions map[string]int
}

// newCohortSampler creates a sampler, and chooses each node's speed, bandwidth and time zone at
// random. It returns an error if the nodes cannot supply enough updates for a round.
func newCohortSampler(t *trial) (*cohortSampler, error) {
	c := &cohortSampler{trial: t, payload: payloadSize{t.algorithm.ModelBytes(),
		t.aggregator.updateBytes()}}
	var err error
	if c.selector, err = newSelector(t); err != nil {
		return nil, err
	}
	s := &t.exp.Fleet
	if s.modelsTime() || !s.Availability.alwaysAvailable() {
		for i := range t.parts {
			c.devices = append(c.devices, s.drawDevice(t.cfg.Seed, federation.NodeName(i)))
		}
	}
	return c, c.check()
}

// check validates the fleet's settings against the rest of the experiment.
func (c *cohortSampler) check() error {
	t, s := c.trial, &c.trial.exp.Fleet
	if err := cmp.Or(t.exp.checkLocalSteps(), s.check()); err != nil {
		return err
	}
	if err := c.checkAsynchronous(); err != nil {
		return err
	}
	wanted := c.sampleSize()
	switch epochs := t.algorithm.Local.Epochs; {
	case s.Partial && s.Stragglers > 0 && epochs < 2:
		return setting.Errorf("fleet.stragglers",
			" and fleet.partial make stragglers run fewer epochs than other nodes, so local.epochs must "+
				"be at least 2, got %d",
			epochs)
	case s.Least > t.cohortSize:
		return setting.Errorf("fleet.least", " is %d; expected at most %d, the cohort size", s.Least,
			t.cohortSize)
	case wanted > len(t.parts):
		return setting.Errorf("fleet.over_selection",
			" is %v, which would sample %d nodes from a fleet of %d; expected at most %.4g",
			s.OverSelection, wanted, len(t.parts),
			float64(len(t.parts))/float64(t.cohortSize)-1)
	}
	if _, ok := t.algorithm.Strategy.(fedavg.Asynchronous); ok {
		return nil // The strategy is asynchronous. The remaining checks apply only to synchronous rounds.
	}
	if err := t.algorithm.CheckCohort(t.cohortSize); err != nil {
		return err
	}
	if fastest := c.minResponseSeconds(); s.Deadline > 0 && fastest > s.Deadline {
		return setting.Errorf("fleet.deadline",
			" is %v seconds, but even the fastest node takes %.4g seconds; increase the deadline",
			s.Deadline, fastest)
	}
	maxN := c.maxUpdates(wanted)
	switch {
	case maxN == 0:
		return setting.Errorf("fleet.dropout",
			" (%v) and stragglers (%v) leave none of the %d updates; each must be below 1", s.Dropout,
			s.Stragglers, wanted)
	case maxN < t.minGroupSize():
		return setting.Errorf("privacy.updates", " is masked, which requires %d updates per round, but "+
			"at most %d can arrive; use more nodes or a smaller hide_among", t.minGroupSize(), maxN)
	case s.Least > maxN:
		return setting.Errorf("fleet.least",
			" is %d, but dropout (%v) and stragglers (%v) leave at most %d updates; lower it to that "+
				"number or less",
			s.Least, s.Dropout, s.Stragglers, maxN)
	}
	return t.algorithm.CheckCohort(maxN)
}

// maxUpdates returns the maximum number of updates that can arrive in a round with the given number
// of sampled nodes.
func (c *cohortSampler) maxUpdates(drawn int) int {
	s := &c.trial.exp.Fleet
	away := int(s.Dropout * float64(drawn))
	if !s.Partial {
		away = max(away, c.selector.minStragglers(s.Stragglers, drawn))
	}
	return min(c.trial.cohortSize, drawn-away)
}

// sampleSize returns the number of nodes to sample for a round if enough are available.
func (c *cohortSampler) sampleSize() int {
	return int(math.Ceil(float64(c.trial.cohortSize)*(1+c.trial.exp.Fleet.OverSelection) - 1e-9))
}

// minResponseSeconds returns the response time of the fastest node, in seconds.
func (c *cohortSampler) minResponseSeconds() float64 {
	minN, epochs := math.Inf(1), c.trial.algorithm.Local.Epochs
	if c.trial.exp.Fleet.Partial {
		epochs = min(epochs, 1)
	}
	for node, d := range c.devices {
		minN = min(minN,
			d.transferSeconds(c.payload)+d.trainSeconds*float64(epochs*c.trial.epochExamples(node, nil)))
	}
	return minN
}

// round returns which nodes are sampled for the given round and what happens to them. A round's
// start time depends on the earlier rounds, so it samples those first if necessary.
func (c *cohortSampler) round(number int) *participation {
	if number < c.last.number {
		c.last = participation{}
	}
	for c.last.number < number {
		_, drawn, goal := c.drawNext()
		c.planNext(drawn, goal, nil)
	}
	return &c.last
}

// drawNext samples the nodes of the next round, and returns how many updates that round wants.
func (c *cohortSampler) drawNext() (available, drawn []string, goal int) {
	t, number := c.trial, c.last.number+1
	names := c.withBudget(c.available(c.last.end))
	goal = min(t.cohortSizeIn(number), len(names))
	seed := t.seed(number)
	want := overSelected(goal, t.exp.Fleet.OverSelection, len(names))
	drawn = c.selector.cohort(number, seed, names, want)
	if _, seeded := c.selector.(seedSelector); seeded && t.fixedSets() != nil && want < len(names) {
		drawn = sampleSets(t.fixedSets(), seed, names, want)
	}
	return names, drawn, goal
}

// planNext decides what happens to the nodes of the next round. Only an external strategy has
// assignments for them.
func (c *cohortSampler) planNext(drawn []string, goal int, assignments map[int]*assignment) {
	t := c.trial
	m := participation{number: c.last.number + 1, begin: c.last.end}
	seed := t.seed(m.number)
	for _, name := range slices.Sorted(slices.Values(drawn)) {
		p := participant{name: name, node: t.nodeIndex[name]}
		if a := assignments[p.node]; a != nil {
			p.assignment, p.epochs = a, a.epochs
		}
		m.sampled = append(m.sampled, sampledNode{participant: p, sends: true})
	}
	c.recordSampled(&m)
	c.drawFailures(&m, seed, drawn)
	c.decideOutcomes(&m, goal, seed)
	if m.skipReason == "" {
		m.err = t.aggregator.resolveGroups(&m)
		if m.groups > 0 {
			m.skipReason = c.tooFewReason(len(m.sampled), len(m.counted()))
		}
	}
	c.last = m
}

// available returns the names of the nodes that can participate at the given time, in index order.
func (c *cohortSampler) available(clock float64) []string {
	t := c.trial
	a := t.exp.Fleet.Availability
	if a.alwaysAvailable() {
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

// candidates returns the nodes to make available in a round of an experiment with real
// coordinators. The aim is that the coordinators sample the cohort that the experiment has planned.
// Normally they sample exactly as the experiment does, so the result lists all available nodes.
// Otherwise it lists only the planned cohort.
func (c *cohortSampler) candidates(m *participation) (names []string) {
	// If the experiment uses fixed sets, real coordinators would divide the nodes into different
	// sets than the experiment did. They would then sample a different cohort.
	sets := c.trial.fixedSets() != nil || c.trial.groupsAreSets(1)
	if _, same := c.selector.(seedSelector); same && !sets {
		return c.available(m.begin)
	}
	for i := range m.sampled {
		names = append(names, m.sampled[i].name)
	}
	return names
}

// overSelected returns the number of nodes to sample for a round that needs `goal` updates. The
// result is the goal increased by the fraction `over`, but at most the size of the fleet.
func overSelected(goal int, over float64, fleet int) int {
	return min(int(math.Ceil(float64(goal)*(1+over)-1e-9)), fleet)
}

// decideOutcomes decides whose updates arrive in time, and when the round ends.
func (c *cohortSampler) decideOutcomes(m *participation, goal int, seed uint64) {
	s := &c.trial.exp.Fleet
	for i := range m.sampled {
		c.setArrival(&m.sampled[i], m.number)
	}
	arrivals := m.arrivals(seed)
	for _, d := range arrivals[min(goal, len(arrivals)):] {
		// The round had already received all the updates that it needs when this update arrived.
		d.nodeOutcome = outcomeLate
	}
	arrivals = arrivals[:min(goal, len(arrivals))]
	took := 0.0
	if n := len(arrivals); n > 0 {
		took = arrivals[n-1].arrivalTime
	}
	if s.Deadline > 0 && len(arrivals) < min(goal, len(m.sampled)) {
		took = s.Deadline // the round waits for the missing updates until the deadline
	}
	m.skipReason = c.tooFewReason(len(m.sampled), len(arrivals))
	if len(m.sampled) < max(s.Least, 1) &&
		!s.Availability.alwaysAvailable() {
		// Too few nodes were available. Availability changes every hour, so delay the next round
		// until the next full hour.
		took = max(took, 3600-math.Mod(m.begin, 3600))
	}
	m.end = m.begin + max(took, s.Interval)
}

// tooFewReason returns the reason why a round has too few nodes or updates to produce a model, or
// "" if it has enough.
func (c *cohortSampler) tooFewReason(drawn, updates int) string {
	minN := max(c.trial.exp.Fleet.Least, c.trial.minGroupSize())
	switch {
	case drawn < minN:
		return fmt.Sprintf("%d of %d nodes are available, at least %d are needed", drawn,
			len(c.trial.parts), minN)
	case updates < minN:
		return fmt.Sprintf("%d of %d updates arrived, at least %d are needed", updates, drawn, minN)
	case c.trial.algorithm.Rule != nil:
		if err := c.trial.algorithm.Rule.Check(updates); err != nil {
			return err.Error()
		}
	}
	return ""
}

// drawFailures picks which of the sampled nodes drop out, and which are too slow to finish all
// epochs. The node names must be in the order in which they were sampled.
func (c *cohortSampler) drawFailures(m *participation, seed uint64, drawn []string) {
	s := &c.trial.exp.Fleet
	of := func(name string) *sampledNode {
		at, _ := slices.BinarySearchFunc(m.sampled, name,
			func(d sampledNode, name string) int { return cmp.Compare(d.name, name) })
		return &m.sampled[at]
	}
	for _, slow := range c.selector.stragglers(m.number, seed, drawn, s.Stragglers,
		c.trial.algorithm.Local.Epochs) {
		d := of(slow.name)
		if s.Partial {
			d.epochs = min(slow.epochs, cmp.Or(d.epochs, slow.epochs))
		} else {
			d.nodeOutcome, d.sends = outcomeLate, false
		}
	}
	for _, name := range sampleShare("dropout", m.number, seed, drawn, s.Dropout) {
		d := of(name)
		if d.dropoutStep = c.trial.aggregator.dropoutStep(seed, name); d.dropoutStep == "" || d.nodeOutcome != outcomeOnTime {
			d.nodeOutcome, d.sends = outcomeDropped, false
		}
	}
}

// shareOf returns share × n as an integer. It rounds stochastically, so that the result is
// unbiased.
func shareOf(share float64, n int, seed uint64) int {
	exact := share * float64(n)
	if whole := math.Round(exact); math.Abs(exact-whole) < 1e-9 {
		return int(whole)
	}
	return int(exact + drawUniform("choir/part/v1", seed, "", 0))
}

// setArrival computes when a node's update arrives. If the update would miss the deadline, the node
// either trains for fewer epochs (with fleet.partial) or is marked as late.
func (c *cohortSampler) setArrival(d *sampledNode, round int) {
	if c.devices == nil {
		return
	}
	s, node := &c.trial.exp.Fleet, c.devices[d.node]
	epoch := node.trainSeconds * float64(c.trial.epochExamples(d.node, d.assignment))
	epochs := cmp.Or(d.epochs, c.trial.algorithm.Local.Epochs)
	transfer := node.transferSeconds(c.expectedPayload(d.lastRound, round))
	d.arrivalTime = transfer + float64(epochs)*epoch
	if d.nodeOutcome != outcomeOnTime || s.Deadline == 0 || d.arrivalTime <= s.Deadline {
		return
	}
	if fit := (s.Deadline - transfer) / epoch; s.Partial && fit >= 1 {
		d.epochs = int(fit)
		d.arrivalTime = transfer + float64(d.epochs)*epoch
		return
	}
	d.nodeOutcome = outcomeLate
}

// arrivals returns the nodes whose updates arrive in time, in order of arrival. Ties are broken at
// random, using the seed.
func (m *participation) arrivals(seed uint64) []*sampledNode {
	var in []*sampledNode
	for i := range m.sampled {
		if m.sampled[i].nodeOutcome == outcomeOnTime {
			in = append(in, &m.sampled[i])
		}
	}
	slices.SortFunc(in, func(a, b *sampledNode) int {
		return cmp.Or(cmp.Compare(a.arrivalTime, b.arrivalTime),
			cmp.Compare(seeds.Derive("choir/arrival/v1", seed, a.name, 0),
				seeds.Derive("choir/arrival/v1", seed, b.name, 0)))
	})
	return in
}

// roundSummary records the outcome of a round and its cost in time and bytes.
type roundSummary struct {
	dropped, late         int
	groups, groupsCounted int
	skipped               string
	seconds               float64 // virtual clock time at the end of the round
	// received is the total size in bytes of the models that nodes downloaded. lateBytes is the
	// total size of the updates that were sent but discarded.
	received, lateBytes int64
}

func (c *cohortSampler) summary(round int) roundSummary {
	m := c.round(round)
	a := roundSummary{
		dropped: m.count(outcomeDropped), late: m.count(outcomeLate), skipped: m.skipReason,
		seconds: m.end,
		groups:  m.groups, groupsCounted: m.groupsCounted,
	}
	for i := range m.sampled {
		d := &m.sampled[i]
		a.received += c.downloadBytes(d.lastRound, round, c.trial.diffSizes.at)
		if d.sends && (d.nodeOutcome != outcomeOnTime || d.lost || m.skipReason != "") {
			a.lateBytes += c.payload.up
		}
		if d.nodeOutcome == outcomeOnTime && d.dropoutStep != "" {
			a.dropped++
		}
	}
	return a
}
