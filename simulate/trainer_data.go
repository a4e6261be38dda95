package simulate

import (
	"errors"
	"fmt"
	"slices"

	"choir.example/fedavg"
	"choir.example/internal/config/setting"
	"choir.example/internal/encoding/seeds"
	"choir.example/internal/job/trainer"
	"choir.example/simulate/dataset"
	"choir.example/simulate/partition"
)

// If the trainer reads its own data, the simulator only partitions the examples. It sends each
// node's indices to the trainer, and the trainer's evaluator supplies all metrics.

// usesTrainerData reports whether the data set is "trainer", which is the default for an external
// model.
func (x *Experiment) usesTrainerData() bool {
	if x.Own.Data != nil {
		return x.Own.Data.Trainer != nil
	}
	return x.Data.Name == dataset.TrainerName ||
		x.Architecture.IsExternal() && x.Data == dataset.DataSettings{}
}

// lacksExampleCount reports whether only the trainer knows how many examples it has.
func (x *Experiment) lacksExampleCount() bool {
	return x.usesTrainerData() && x.Own.Data == nil &&
		x.Data == dataset.DataSettings{Name: x.Data.Name}
}

// checkTrainerData rejects the settings that need features or labels that only the trainer has.
func (x *Experiment) checkTrainerData() error {
	if !x.usesTrainerData() {
		return nil
	}
	const unseen = "the trainer reads its own data, so choir cannot "
	_, distorts := x.Own.Partition.(partition.Distorter)
	p := x.Partition
	switch {
	case !x.Architecture.IsExternal():
		return setting.Errorf("data", ": only a trainer can read this data; set trainer: "+
			"{command: [python3, train.py]} and "+
			"architecture: {name: external, model: start.safetensors}")
	case p.Kind == "noise" || distorts:
		return setting.Errorf("partition.kind", ": "+unseen+"add noise to it; use another kind")
	case x.lacksExampleCount() && (p.Nodes < 1 || p.Nodes > fedavg.MaxUpdates || p.Kind != ""):
		return setting.Errorf("partition", ": the number of the trainer's examples is unknown; "+
			"set only the number of nodes, such as {nodes: 10}, or set data.examples or data.path")
	case x.Fleet.Liars.Attack == "label-flip" || x.Fleet.Liars.Attack == "backdoor":
		return setting.Errorf("fleet.liars.attack",
			": "+unseen+"poison it; use an attack on the updates, such as sign-flip")
	case x.Data.Public != 0:
		return setting.Errorf("data.public",
			": "+unseen+"give it to the server; remove the setting")
	case x.Robust.Rule == "fltrust":
		return setting.Errorf("robust.rule", ": "+unseen+"train on root examples; use another rule")
	case x.Evaluation.Personal.Holdout != 0:
		return setting.Errorf("evaluation.personal.holdout", ": "+unseen+"evaluate on it; remove "+
			"the setting, because the trainer's evaluator already runs for each node")
	}
	return nil
}

// checkTrainerPartition rejects a partition that needs classes or clients that the examples lack.
func (t *trial) checkTrainerPartition() error {
	d := t.data.Trainer
	if d == nil || t.exp.Own.Partition != nil {
		return nil
	}
	refuse := func(needed string, reason error, advice string) error {
		if errors.Is(reason, dataset.ErrTestArray) {
			advice = "" // the reason has its own
		}
		return setting.Errorf("partition.kind", " is %s, which needs one %s per example, but %v%s",
			t.exp.Partition.Kind, needed, reason, advice)
	}
	switch p := t.exp.Partition; {
	case p.NeedsLabels() && d.NoLabels != nil:
		return refuse("class", d.NoLabels,
			"; set data.label to such an array of a .npz file, or use iid or quantity-dirichlet")
	case (p.Kind == "natural" || p.Kind == "column") && d.NoClients != nil:
		return refuse("client", d.NoClients, "; set data.by to such an array of a .npz file")
	}
	return nil
}

// assignIndices gives each node its test examples, and tells the trainers both kinds of examples.
func (t *trial) assignIndices() error {
	d := t.data.Trainer
	if d == nil || !d.Counted {
		return nil
	}
	var tests [][]int32
	if d.HasTest {
		tests = t.testsForEvaluator()
	} else {
		tests = t.holdOutTests()
	}
	if !slices.ContainsFunc(tests, func(test []int32) bool { return len(test) > 0 }) {
		return setting.Errorf("partition.nodes", ": each node has one example, so none is left "+
			"for testing; use fewer nodes")
	}
	indices := make([]trainer.Indices, len(t.parts))
	for node, part := range t.parts {
		indices[node] = trainer.Indices{
			Train:        slices.Sorted(slices.Values(part)),
			Test:         slices.Sorted(slices.Values(tests[node])),
			SeparateTest: d.HasTest,
		}
	}
	for _, p := range t.trainers.programs {
		p.Indices = indices
	}
	return nil
}

// holdOutTests removes a fifth of each node's examples and returns them. A node with only one
// example keeps it for training.
func (t *trial) holdOutTests() [][]int32 {
	tests := make([][]int32, len(t.parts))
	for node, part := range t.parts {
		n := min(max(1, (len(part)+2)/5), len(part)-1)
		tests[node], t.parts[node] = splitRandom(part, n,
			seeds.Derive("choir/trainer-test/v1", t.cfg.Seed, t.names[node], 0))
	}
	return tests
}

// testsForEvaluator returns each node's part of the test arrays. As far as possible, a node without
// a part gets an example of one of its classes from another node.
func (t *trial) testsForEvaluator() [][]int32 {
	division := t.divideTestSet()
	tests := slices.Clone(t.testExamplesOfNodes())
	if unheld := len(division.parts[len(tests)]); unheld > 0 {
		t.result.Notes = appendNew(t.result.Notes, fmt.Sprintf("the metrics omit %d of %d test "+
			"examples, because no node trains on their clients", unheld, t.data.Test.Len()))
	}
	if division.byClient {
		return tests
	}
	type spare struct {
		node    int
		example int32
	}
	spares := map[float32][]spare{} // by class; a node keeps its first example
	for node, test := range tests {
		for _, e := range test[min(1, len(test)):] {
			class := t.data.Test.Y[e]
			spares[class] = append(spares[class], spare{node, e})
		}
	}
	for node, part := range t.parts {
		for _, e := range part {
			if len(tests[node]) > 0 {
				break
			}
			if class := t.data.Train.Y[e]; len(spares[class]) > 0 {
				s := spares[class][0]
				spares[class] = spares[class][1:]
				tests[node] = []int32{s.example}
				tests[s.node] = slices.DeleteFunc(slices.Clone(tests[s.node]),
					func(e int32) bool { return e == s.example })
			}
		}
	}
	return tests
}
