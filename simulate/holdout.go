package simulate

import (
	"cmp"
	"math/rand/v2"

	"choir.example/fedavg"
	"choir.example/internal/config/setting"
	"choir.example/internal/encoding/seeds"
	"choir.example/simulate/federation"
)

// reserveExamples removes examples from the nodes' training data for two purposes. Some strategies
// and robust aggregation rules need examples on the coordinators' side. In addition, each node may
// hold out examples on which its personal model is evaluated.
func (t *trial) reserveExamples() error {
	if err := t.reservePublic(); err != nil {
		return err
	}
	if err := t.reserveRoot(); err != nil {
		return err
	}
	return t.holdOut()
}

// reservePublic moves a fraction of the nodes' examples, without their labels, to the coordinators'
// side. It does so only if the strategy requires public inputs.
func (t *trial) reservePublic() error {
	share, needed := t.exp.Data.Public, t.algorithm.Strategy.Needs().Public
	switch {
	case !(share >= 0 && share < 1):
		return setting.Errorf("data.public", " is %v; expected a fraction of the examples, at least 0 "+
			"and below 1", share)
	case share > 0 && !needed:
		return setting.Errorf("data.public",
			" is %v, but the strategy does not use public inputs; set it to 0", share)
	case share == 0 && needed:
		return setting.Errorf("data.public",
			" is 0, but the strategy requires public inputs; set it to the fraction of examples to give "+
				"to the server, such as 0.1")
	case share == 0:
		return nil
	}
	set := &t.data.Train
	n := max(1, int(share*float64(set.Len())+.5))
	public, err := t.takeExamples(n, "choir/public/v1", "data.public", share)
	if err != nil {
		return err
	}
	for _, e := range public {
		t.algorithm.Public = t.appendFeatures(t.algorithm.Public, e)
	}
	return nil
}

// reserveRoot moves some labelled examples from the nodes to the coordinators' side, if the robust
// aggregation rule needs trusted examples. These examples are called the root data set.
func (t *trial) reserveRoot() (err error) {
	if !t.algorithm.Trusts() {
		return nil
	}
	n := cmp.Or(t.exp.Robust.RootExamples(), fedavg.DefaultRootExamples)
	if maxN := t.data.Train.Len() / 2; n > maxN {
		return setting.Errorf("robust.root", " is %d; expected at most %d, which is half of the examples",
			n, maxN)
	}
	t.rootData, err = t.takeExamples(n, "choir/root/v1", "robust.root", n)
	return err
}

// takeExamples removes n random examples from the nodes and returns them. It returns an error if a
// node would have no examples left. `path` and `value` identify the setting to name in that error.
func (t *trial) takeExamples(n int, domain, path string, value any) (examples []int32, err error) {
	taken := randomMask(t.data.Train.Len(), n, seeds.Derive(domain, t.cfg.Seed, "", 0))
	var nodes [][]int32
	for _, part := range t.parts {
		var rest []int32
		for _, e := range part {
			if !taken[e] {
				rest = append(rest, e)
			}
		}
		if len(rest) == 0 {
			return nil, setting.Errorf(path,
				" is %v, which would take all %d examples of %s; use a smaller value", value, len(part),
				federation.NodeName(len(nodes)))
		}
		nodes = append(nodes, rest)
	}
	t.parts = nodes
	for e, mine := range taken {
		if mine {
			examples = append(examples, int32(e))
		}
	}
	return examples, nil
}

// holdOut sets aside a fraction of each node's examples for evaluating personal models. A node with
// only one example keeps it for training.
func (t *trial) holdOut() error {
	p := t.exp.Evaluation.Personal
	switch {
	case !(p.Holdout >= 0 && p.Holdout < 1):
		return setting.Errorf("evaluation.personal.holdout",
			" is %v; expected a fraction of each node's examples, at least 0 and below 1", p.Holdout)
	case p.Epochs < 0 || p.Epochs > 0 && p.Holdout == 0:
		return setting.Errorf("evaluation.personal.epochs",
			" is %d and holdout is %v; epochs must not be negative, and fine-tuning requires a holdout "+
				"above 0 to measure its effect",
			p.Epochs, p.Holdout)
	case p.Holdout > 0 && t.result.Fidelity != Math:
		return setting.Errorf("evaluation.personal",
			" cannot be measured with the %s fidelity; use the math fidelity", t.result.Fidelity)
	case p.Holdout == 0:
		return nil
	}
	t.holdout = make([][]int32, len(t.parts))
	for i, part := range t.parts {
		n := min(max(1, int(p.Holdout*float64(len(part))+.5)), len(part)-1)
		t.holdout[i], t.parts[i] = splitRandom(part, n,
			seeds.Derive("choir/holdout/v1", t.cfg.Seed, federation.NodeName(i), 0))
	}
	return nil
}

// splitRandom splits a node's example indices into n random ones and the rest.
func splitRandom(part []int32, n int, seed uint64) (taken, rest []int32) {
	for k, mine := range randomMask(len(part), n, seed) {
		if mine {
			taken = append(taken, part[k])
		} else {
			rest = append(rest, part[k])
		}
	}
	return taken, rest
}

// randomMask returns a slice of the given size in which n random elements are true.
func randomMask(size, n int, seed uint64) []bool {
	marks := make([]bool, size)
	for _, i := range rand.New(rand.NewPCG(seed, 0x6173696465)).Perm(size)[:n] {
		marks[i] = true
	}
	return marks
}
