package simulate

import (
	"choir.example/internal/job/shadow"
	"choir.example/model"
)

// startFromShadow sets what the nodes of a round train from. It returns that as a file, if the
// round ends with a difference.
func (e *syncEngine) startFromShadow(m *mathRound) (file []byte, err error) {
	if m.start = e.shadow; m.start == nil {
		m.start = e.global
	}
	a := e.trial.algorithm
	if !shadow.HasDiff(a, uint64(m.number)) && !(a.Adaptive && shadow.IsAppendOnly(a)) {
		return nil, nil
	}
	return e.trial.roundFile(m.start)
}

// updateShadow moves the file that a round trained from toward the new model, as a leader does.
func (e *syncEngine) updateShadow(round int, file []byte) error {
	t := e.trial
	e.shadow = nil
	t.recordDiffSize(round, 0)
	if file == nil {
		return nil
	}
	exact, err := t.roundFile(e.global)
	if err != nil {
		return err
	}
	if shadow.IsAppendOnly(t.algorithm) {
		difference, _ := shadow.Edits(file, exact)
		t.recordDiffSize(round, int64(len(difference)))
		return nil
	}
	difference, ok := shadow.Advance(file, exact, t.algorithm.Network)
	if !ok {
		return nil
	}
	m, err := model.DecodeAny(file)
	if err != nil {
		return err
	}
	e.shadow = m.Params
	t.recordDiffSize(round, int64(len(difference)))
	return nil
}

// roundFile returns a model as an experiment's nodes get it. It has no schema, so it needs no
// statistics, which some data sets lack.
func (t *trial) roundFile(params []float32) ([]byte, error) {
	m := model.Model{Network: t.algorithm.Network}
	if t.trainers != nil {
		m = *t.trainers.initialParams
	}
	m.Params = params
	return m.Encode()
}

// diffSizes has the bytes of the difference that each round ended with, under the adaptive codec.
// 0 means that the next model went down whole. A round that made no model is missing.
type diffSizes map[int]int64

func (d diffSizes) at(round int) (bytes int64, changed bool) {
	bytes, changed = d[round]
	return bytes, changed
}

func (t *trial) recordDiffSize(round int, bytes int64) {
	if !t.algorithm.Adaptive {
		return
	}
	if t.diffSizes == nil {
		t.diffSizes = diffSizes{}
	}
	t.diffSizes[round] = bytes
}

// recordSampled tells the nodes of a round when they were drawn before.
func (c *cohortSampler) recordSampled(m *participation) {
	if m.number == 1 {
		c.lastSampled = map[int]int{}
	}
	for i := range m.sampled {
		d := &m.sampled[i]
		d.lastRound, c.lastSampled[d.node] = c.lastSampled[d.node], m.number
	}
}

// downloadBytes returns the bytes that a node fetches in a round, if it has the model of an earlier
// one: the differences since then or the whole model, whichever is smaller, and the strategy's
// state.
func (c *cohortSampler) downloadBytes(
	before, round int, difference func(round int) (int64, bool),
) int64 {
	a := c.trial.algorithm
	if before == 0 {
		return c.payload.down
	}
	frozen := 4 * int64(a.Network.Frozen()) // it has these bytes
	down, whole := c.payload.down-frozen, 4*int64(a.Network.Size())-frozen
	if !a.Adaptive {
		return down
	}
	whole = min(whole, down) // trees have room that is not sent
	sum, links := int64(0), 0
	for r := before; r < round; r++ {
		if bytes, changed := difference(r); changed {
			if sum, links = sum+bytes, links+1; bytes == 0 || sum >= whole || links > shadow.MaxChain {
				return down
			}
		}
	}
	return sum + max(down-whole, 0)
}

// expectedPayload is the payload that decides when a node's update arrives. Cohorts are drawn
// before any model exists, so it takes each difference at its largest.
func (c *cohortSampler) expectedPayload(before, round int) payloadSize {
	a, p := c.trial.algorithm, c.payload
	p.down = c.downloadBytes(before, round, func(r int) (int64, bool) {
		if !shadow.HasDiff(a, uint64(r)) {
			return 0, true
		}
		return int64(shadow.Budget(a.Network.Size() - a.Network.Frozen())), true
	})
	return p
}
