package simulate

import (
	"archive/zip"
	"bytes"
	"encoding/binary"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"choir.example/fedavg"
	"choir.example/internal/testutil/python"
	"choir.example/internal/testutil/tier"
	"choir.example/model"
	"choir.example/simulate/dataset"
	"choir.example/simulate/partition"
)

// npzFile writes float32 arrays, each given by a name and a shape, such as "x 100,3". The value at
// index i of a vector is i%4, except that the array "amount" has fractions. Other arrays have a
// header but no content, so reading them fails.
func npzFile(t *testing.T, arrays ...string) string {
	var file bytes.Buffer
	z := zip.NewWriter(&file)
	for _, a := range arrays {
		name, shape, _ := strings.Cut(a, " ")
		header := fmt.Sprintf("{'descr': '<f4', 'fortran_order': False, 'shape': (%s,)}\n", shape)
		w, _ := z.Create(name + ".npy")
		fmt.Fprintf(w, "\x93NUMPY\x01\x00%c\x00%s", len(header), header)
		var n int
		if _, err := fmt.Sscanf(shape+"\n", "%d\n", &n); err != nil {
			continue
		}
		for i := range n {
			v := float32(i % 4)
			if name == "amount" {
				v += .5
			}
			_ = binary.Write(w, binary.LittleEndian, v)
		}
	}
	path := filepath.Join(t.TempDir(), "data.npz")
	if z.Close() != nil || os.WriteFile(path, file.Bytes(), 0o600) != nil {
		t.Fatal("cannot write", path)
	}
	return path
}

func TestDefaultDataSetOfATrainer(t *testing.T) {
	for arrays, want := range map[string]string{
		"x 9,3;y 9":                       "",
		"x_train 9,3;y_train 9,1":         "",
		"x 9,3":                           "trainer",
		"x 9,4,4;y 9,4,4":                 "trainer",
		"x 9,3;y 9,2":                     "trainer",
		"x 9,2,2,2,2;y 9":                 "trainer",
		"x 9,3;y 9;x_test 2,3":            "trainer",
		"volumes 9,3;y 9;y_test 2":        "trainer",
		"x 9,3;y 9;x_test 2,3;y_test 2,1": "",
	} {
		s := dataset.DataSettings{Path: npzFile(t, strings.Split(arrays, ";")...)}
		if got := s.ForTrainer().Name; got != want {
			t.Errorf("%s: name %q, want %q", arrays, got, want)
		}
	}
}

func TestTrainerDataRefusals(t *testing.T) {
	masks := npzFile(t, "x 40,4,4", "y 40,4,4", "amount 40")
	for want, change := range map[string]func(*Experiment){
		"set trainer: {command": func(x *Experiment) {
			x.Data.Name = dataset.TrainerName
			x.Architecture.Name = ""
		},
		"set data.label":       func(x *Experiment) { x.Partition.Kind = "dirichlet" },
		"set data.by":          func(x *Experiment) { x.Partition.Kind = "natural" },
		"add noise":            func(x *Experiment) { x.Partition.Kind = "noise" },
		"liars: attack":        func(x *Experiment) { x.Fleet.Liars.Attack = "label-flip" },
		"cannot poison":        func(x *Experiment) { x.Fleet.Liars.Attack = "backdoor" },
		"data: public":         func(x *Experiment) { x.Data.Public = .1 },
		"robust: rule":         func(x *Experiment) { x.Robust.Rule = "fltrust" },
		"personal: holdout":    func(x *Experiment) { x.Evaluation.Personal.Holdout = .2 },
		`label is "organ"`:     func(x *Experiment) { x.Data.Label = "organ" },
		`by is "site"`:         func(x *Experiment) { x.Data.By = "site" },
		"examples is 41":       func(x *Experiment) { x.Data.Examples = 41 },
		"or set data.examples": func(x *Experiment) { x.Data.Path = npzFile(t, "a 4", "b 5") },
		"examples is unknown":  func(x *Experiment) { x.Data = dataset.DataSettings{} },
		"amounts, not classes": func(x *Experiment) {
			x.Data.Name = dataset.TrainerName
			x.Data.Label = "amount"
			x.Partition.Kind = "shards"
		},
		"a file, merge the files": func(x *Experiment) {
			x.Data.Path = filepath.Dir(npzFile(t, "volumes 40"))
		},
		"directory; merge the files": func(x *Experiment) {
			x.Data.Name = dataset.TrainerName
			x.Data.Path = filepath.Dir(masks)
		},
		`client_test, only ["x" "client" "x_test"]; save that array`: func(x *Experiment) {
			x.Data.Path = npzFile(t, "x 40,3", "client 40", "x_test 8,3")
			x.Partition.Kind = "natural"
		},
	} {
		x := Experiment{Data: dataset.DataSettings{Path: masks},
			Architecture: model.Architecture{Name: model.ExternalName}}
		change(&x)
		if err := Check(x, RunConfig{}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		} else if strings.Contains(want, "client_test") &&
			strings.Contains(err.Error(), "data.by") {
			t.Errorf("wrong advice: %v", err)
		}
	}
}

// Example i has the class and the client i%4.
func TestEveryNodeIsTestedOnExamplesLikeItsOwn(t *testing.T) {
	tier.Programs.Require(t)
	x := withTrainer(t, Experiment{}, "json", python.Reporter)
	arrays := []string{"x 120,3", "y 120", "client 120",
		"x_test 12,3", "y_test 12", "client_test 12"}
	files := map[int]string{120: npzFile(t, arrays[:3]...), 132: npzFile(t, arrays...)}
	partitions := []partition.Settings{{Kind: "natural"}, {Kind: "labels", Labels: 1, Nodes: 12}}
	for _, p := range partitions {
		for total, path := range files {
			x.Data.Path = path
			x.Data.Name = dataset.TrainerName
			x.Partition = p
			trial, err := newTrial(x, RunConfig{Workers: 1})
			if err != nil {
				t.Fatal(err)
			}
			var all []int32
			for _, node := range trial.trainers.programs[0].Indices {
				differs := func(i int32) bool { return i%4 != node.Train[0]%4 }
				both := slices.Concat(node.Train, node.Test)
				if len(node.Test) == 0 || slices.ContainsFunc(both, differs) {
					t.Errorf("%s, %d examples: %+v", p.Kind, total, node)
				}
				all = append(all, node.Train...)
				for _, i := range node.Test {
					if node.SeparateTest {
						i += 120
					}
					all = append(all, i)
				}
			}
			slices.Sort(all)
			if len(all) != total || len(slices.Compact(all)) != total {
				t.Errorf("%s: %d examples are missing or repeated: %v", p.Kind, total, all)
			}
		}
	}
}

// Only the clients 0 and 1 have training examples.
func TestNoNodeIsTestedOnAnotherClient(t *testing.T) {
	tier.Programs.Require(t)
	x := withTrainer(t, Experiment{Partition: partition.Settings{Kind: "natural"}}, "json",
		python.Reporter)
	x.Data.Path = npzFile(t, "x 2,3", "client 2", "x_test 8,3", "client_test 8")
	trial, err := newTrial(x, RunConfig{Workers: 1})
	if err != nil {
		t.Fatal(err)
	}
	nodes := trial.trainers.programs[0].Indices
	if got := fmt.Sprint(nodes[0].Test, nodes[1].Test); got != "[0 4] [1 5]" ||
		!strings.Contains(fmt.Sprint(trial.result.Notes), "omit 4 of 8") {
		t.Errorf("test examples %s, notes %q", got, trial.result.Notes)
	}
}

// meanTrainer moves its weight towards the mean of a node's indices. Its evaluator reports which
// examples it was given.
const meanTrainer = `
import choir

@choir.trainer
def train(model, rows, task):
    model["w"][0] += (sum(task.indices) / len(task.indices) / 100 - model["w"][0]) / 2
    task.metrics["planned"] = task.rounds
    task.metrics["loss on training examples"] = seen.get(task.node, -1)

seen = {}

@choir.evaluator
def evaluate(model, task):
    seen[task.node] = task.metrics["overlap"] = int(task.test_indices == task.indices)
    return len(task.test_indices), None, abs(model["w"][0] - .5)

choir.serve({"w": [0]})
`

func TestIndicesReachTheTrainer(t *testing.T) {
	tier.Programs.Require(t)
	x := withTrainer(t, Experiment{Data: dataset.DataSettings{Examples: 100}, Rounds: 3,
		Partition: partition.Settings{Kind: "quantity-dirichlet", Nodes: 3}}, "json", meanTrainer)
	want := resultOf(t, x, RunConfig{Workers: 1})
	got := resultOf(t, x, RunConfig{Workers: 2, Fidelity: System})
	if got.ModelDigest != want.ModelDigest || want.Final.Loss > .12 {
		t.Errorf("model %s, want %s; loss %v", got.ModelDigest, want.ModelDigest, want.Final.Loss)
	}
	if want.Metrics["train.planned"] != 3 || got.Metrics["train.planned"] != 3 {
		t.Errorf("task.rounds: %v and %v", want.Metrics, got.Metrics)
	}

	// q-FedAvg weights the nodes by their loss, which must not come from test examples.
	x.Strategy = fedavg.StrategySettings{Name: "q-fedavg", Q: 1}
	m := resultOf(t, x, RunConfig{Workers: 1}).Metrics
	if m["train.loss on training examples"] != 1 || m["overlap"] != 0 {
		t.Errorf("q-fedavg: %v", m)
	}
	x.Data = dataset.DataSettings{Path: npzFile(t, "x 100,3", "x_test 20,3")}
	if _, err := Run(t.Context(), x, RunConfig{Workers: 1}); err == nil ||
		!strings.Contains(err.Error(), "training loss") {
		t.Errorf("q-fedavg with test arrays: %v", err)
	}
}

// A longer run would have had another schedule from its first round on.
func TestRunThatReadsItsRoundsIsNotExtended(t *testing.T) {
	tier.Programs.Require(t)
	for attribute, refused := range map[string]bool{"task.rounds": true, "task.round": false} {
		x := withTrainer(t, Experiment{Data: dataset.DataSettings{Examples: 100}, Rounds: 2},
			"json", strings.Replace(meanTrainer, "task.rounds", attribute, 1))
		var file bytes.Buffer
		resultOf(t, x, RunConfig{Workers: 1, Keep: func(*Snapshot) error { return nil },
			KeepLast: func(s *Snapshot) error {
				_, err := s.WriteTo(&file)
				return err
			}})
		s, err := ReadSnapshot(&file)
		if err != nil {
			t.Fatal(err)
		}
		if err := Check(x, RunConfig{Start: s}); err != nil {
			t.Errorf("%s: resume: %v", attribute, err)
		}
		x.Rounds = 4
		if err := Check(x, RunConfig{Start: s}); (err != nil) != refused {
			t.Errorf("%s: extend: %v", attribute, err)
		}
	}
}

// withExample returns an experiment with a script from examples/trainer.
func withExample(t *testing.T, name string, rate float64) Experiment {
	x := Experiment{Rounds: 10, Data: dataset.DataSettings{Examples: 2000},
		Partition: partition.Settings{Nodes: 4},
		Local:     fedavg.LocalSettings{Epochs: 1, Batch: 16, LearningRate: rate}}
	return withTrainer(t, x, "numpy", python.Example(t, name+".py"))
}

func TestExamplesLearnWithAnyNumberOfWorkers(t *testing.T) {
	tier.CostlyPython.Require(t)
	segmentation := withExample(t, "segmentation", .5)
	segmentation.Partition.Kind = "dirichlet"
	segmentation.Data = dataset.DataSettings{Name: dataset.TrainerName, Label: "shape",
		Path: filepath.Join(filepath.Dir(segmentation.Architecture.Model), "train.npz")}
	for name, c := range map[string]struct {
		Experiment
		maxLoss float64
	}{
		"segmentation": {segmentation, .1},
		"autoencoder":  {withExample(t, "autoencoder", .3), .012}, // the noise leaves 0.0085
		"kmeans":       {withExample(t, "kmeans", 0), .75},        // the noise leaves 0.72
	} {
		one := resultOf(t, c.Experiment, RunConfig{Workers: 1})
		two := resultOf(t, c.Experiment, RunConfig{Workers: 2})
		if one.ModelDigest != two.ModelDigest || one.Final.Loss > c.maxLoss {
			t.Errorf("%s: models %s and %s, loss %v", name, one.ModelDigest, two.ModelDigest,
				one.Final.Loss)
		}
	}
}

// A single node runs Lloyd's algorithm. The test arrays keep all examples in training.
func TestFederatedKMeansTakesLloydsSteps(t *testing.T) {
	tier.Python.Require(t)
	x := withExample(t, "kmeans", 0)
	x.Rounds = 2
	x.Data = dataset.DataSettings{Path: npzFile(t, "x 2000,8", "x_test 500,8")}
	x.Partition = partition.Settings{Nodes: 1}
	want := resultOf(t, x, RunConfig{Workers: 1}).Series
	x.Partition = partition.Settings{Kind: "quantity-dirichlet", Nodes: 8}
	for i, got := range resultOf(t, x, RunConfig{Workers: 1}).Series {
		if math.Abs(got.Loss-want[i].Loss) > 1e-4 {
			t.Errorf("round %d: loss %v, want %v", got.Round, got.Loss, want[i].Loss)
		}
	}
}

// flowerIndices is a Flower client that reports its examples. SOURCE has the indices, and SERVED is
// the argument of choir.serve.
const flowerIndices = `
import numpy as np, choir
NumPyClient = object
if "ClientApp" in "SERVED":  # importing Flower is slow
    from flwr.client import ClientApp, NumPyClient

class Client(NumPyClient):
    def __init__(self, context=None):
        self.context = context
    def fit(self, parameters, config):
        return [parameters[0] + .1], 1, {"size": SOURCE["indices"].size}
    def evaluate(self, parameters, config):
        return 1., 1, {"size": SOURCE["test_indices"].size}

choir.serve(SERVED, start=[np.zeros(1, "f4")])
`

func TestFlowerClientsGetTheirIndices(t *testing.T) {
	tier.Flower.Require(t)
	const ignored = `{"indices": np.zeros(40), "test_indices": np.zeros(10)}`
	for source, served := range map[string]string{
		"config":                   "Client()",
		"self.context.node_config": "ClientApp(lambda context: Client(context).to_client())",
		ignored:                    "Client()",
	} {
		x := Experiment{Data: dataset.DataSettings{Examples: 100}, Rounds: 1,
			Partition: partition.Settings{Nodes: 2}}
		x.Architecture.Name = model.ExternalName
		x.Trainer.Command, x.Architecture.Model = python.Packaged(t, t.TempDir(), "flwr",
			strings.NewReplacer("SOURCE", source, "SERVED", served).Replace(flowerIndices))
		r := resultOf(t, x, RunConfig{Workers: 1})
		warned := strings.Contains(fmt.Sprint(r.Notes), "the partition has no effect")
		if r.Metrics["train.size"] != 40 || r.Metrics["size"] != 10 ||
			warned != (source == ignored) {
			t.Errorf("%s: metrics %v, notes %q", source, r.Metrics, r.Notes)
		}
	}
}
