package simulate

import (
	"choir.example/internal/job/shadow"
	"choir.example/internal/tiles"
	"choir.example/model"
)

// startFromShadow sets the parameters that a round's nodes start from. It uses the shadow model if
// there is one, and otherwise the global model. The shadow model is an approximation of the global
// model that nodes keep up to date by downloading small diffs.
//
// If the round will produce such a diff, startFromShadow also returns the starting parameters as a
// model file.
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

// updateShadow updates the shadow model after a round. The shadow model is an approximation of the
// global model. Nodes keep it up to date by downloading small diffs.
//
// Like a real coordinator, updateShadow computes a diff that moves the shadow model towards the new
// global model. It records the size of that diff. `file` is the model file that the round started
// from.
func (e *syncEngine) updateShadow(round int, file []byte, plan *tiles.Plan) error {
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
	difference, ok := shadow.Advance(file, exact, t.algorithm.Network, plan)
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

// roundFile encodes params as the model file that an experiment's nodes receive. It omits the
// schema, because a file with a schema needs column statistics, and some data sets have none.
func (t *trial) roundFile(params []float32) ([]byte, error) {
	m := model.Model{Network: t.algorithm.Network}
	if t.trainers != nil {
		m = *t.trainers.initialParams
	}
	m.Params = params
	return m.Encode()
}

// diffSizes maps each round to the size in bytes of the diff from the previous model to that
// round's model. It is used with adaptive compression. 0 means that there is no diff, so nodes
// download the whole model. Rounds that produced no model have no entry.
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

// recordSampled records that the nodes of a round's cohort were sampled in this round. It also sets
// each node's lastRound field to the previous round in which the node was sampled. That round
// determines how much the node has to download.
func (c *cohortSampler) recordSampled(m *participation) {
	if m.number == 1 {
		c.lastSampled = map[int]int{}
	}
	for i := range m.sampled {
		d := &m.sampled[i]
		d.lastRound, c.lastSampled[d.node] = c.lastSampled[d.node], m.number
	}
}

// downloadBytes returns the number of bytes that a node downloads in a round. `before` is the round
// in which the node last received the model, or 0 if it never has. The node always downloads the
// strategy's state. It also downloads either the diffs since that earlier round or the whole model,
// whichever is smaller.
func (c *cohortSampler) downloadBytes(
	before, round int, difference func(round int) (int64, bool),
) int64 {
	a := c.trial.algorithm
	if before == 0 {
		return c.payload.down
	}
	// Frozen parameters never change, so a node that has received the model before does not
	// download them again. Each parameter takes 4 bytes.
	frozen := 4 * int64(a.Network.Frozen())
	down, whole := c.payload.down-frozen, 4*int64(a.Network.Size())-frozen
	if !a.Adaptive {
		return down
	}
	// A tree model's download can be smaller than its parameter count suggests, because unused
	// parameters are not sent.
	whole = min(whole, down)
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

// expectedPayload estimates how many bytes a node downloads and uploads in a round. The simulator
// uses these sizes to decide when the node's update arrives. That decision is made before the
// models are trained, so expectedPayload assumes that each model diff has the maximum size.
func (c *cohortSampler) expectedPayload(before, round int) payloadSize {
	a, p := c.trial.algorithm, c.payload
	p.down = c.downloadBytes(before, round, func(r int) (int64, bool) {
		if !shadow.HasDiff(a, uint64(r)) || a.IsExact() {
			return 0, true
		}
		return int64(shadow.Budget(a.Network.Size() - a.Network.Frozen())), true
	})
	return p
}
