package simulate

import (
	"fmt"
	"slices"
	"strings"

	"choir.example/fedavg"
	"choir.example/internal/config/setting"
	"choir.example/simulate/attack"
)

// In an asynchronous run, the server buffers updates and then applies them in one step. Byzantine
// nodes attack once per buffer. They see all honest updates in the buffer, including those that
// arrive after their own. This corresponds to seeing the whole round in a synchronous run.
//
// A real attacker could do the same without knowing the future. No update in a buffer depends on
// another, because all were started before the buffer is applied. The literature assumes an
// attacker who knows the nodes' data, and who can therefore compute these updates. The
// implementation of Kang and Li 2024, "AsyncFilter", also forges updates when the buffer is full,
// using the Byzantine nodes' own updates in the buffer.
//
// The server scales each update down according to the age of the model that it gave to the sender.
// Byzantine nodes see and send updates before this scaling.

// receive accepts a node's update. Once enough updates have been buffered, it applies them to the
// global model.
func (a *asyncEngine) receive(f *asyncTask) error {
	t := a.trial
	t.saturated.Add(int64(f.saturated))
	t.trainers.count(t.trainers.reportOf(f.name))
	a.arrived = append(a.arrived, f)
	if together := t.attack != nil || t.algorithm.Each(); together &&
		len(a.arrived) < a.strategy.Buffer() {
		return nil
	}
	each, err := a.fillBuffer()
	if err != nil || int(a.buffer.Count) < a.strategy.Buffer() {
		return err
	}
	next, err := t.algorithm.Arrived(a.global, a.state, fedavg.Buffered{
		Sum: a.buffer, Each: each, Begun: f.model, Fleet: len(t.parts), Seed: t.seed(a.version + 1),
	})
	if err == nil {
		a.global, a.version = next, a.version+1
	}
	return err
}

// fillBuffer processes the updates that have arrived. First, the Byzantine nodes forge their
// updates. Each update is then scaled down according to its staleness, and added to the sum in
// a.buffer. fillBuffer returns the updates sorted by node name. Updates from the same node stay in
// order of arrival.
func (a *asyncEngine) fillBuffer() (each []fedavg.Named, err error) {
	t := a.trial
	slices.SortStableFunc(a.arrived,
		func(f, g *asyncTask) int { return strings.Compare(f.name, g.name) })
	for _, f := range a.arrived {
		each = append(each, fedavg.Named{Node: f.name, Update: f.update})
	}
	if t.attack != nil {
		if err := t.forge(a.version+1, nil, each); err != nil {
			return nil, err
		}
	}
	shape := t.algorithm.Shape()
	for i, f := range a.arrived {
		t.sent.Add(int64(f.update.Bytes()))
		err := f.update.Check(shape)
		if err == nil {
			each[i].Update, err = f.update.Discounted(a.strategy.Discount(a.version - f.version))
		}
		if err == nil {
			err = a.buffer.Add(each[i].Update)
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", f.name, err)
		}
	}
	a.arrived = nil
	return each, nil
}

// checkBuffer returns an error if the experiment's attack needs to see other nodes' updates, but
// the asynchronous strategy buffers only one update at a time.
func (t *trial) checkBuffer(buffer int) error {
	name, alone := t.exp.Fleet.Liars.Attack, attack.Alone()
	if name == "" || buffer > 1 || slices.Contains(alone, name) {
		return nil
	}
	return setting.Errorf("fleet.liars",
		": the attack %s needs other updates in the buffer, but the buffer holds only one update; use "+
			"one of %s, or use fedbuff with a buffer of at least 2",
		name, strings.Join(alone, ", "))
}
