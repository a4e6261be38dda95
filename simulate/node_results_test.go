package simulate

import (
	"math"
	"reflect"
	"testing"

	"choir.example/fedavg"
	"choir.example/internal/testutil/tier"
	"choir.example/model"
	"choir.example/simulate/dataset"
	"choir.example/simulate/federation"
	"choir.example/simulate/partition"
)

// The values 0 to 24 have the variance (25² − 1)/12 = 52, and a tenth of them is two values.
func TestSummariesOverNodes(t *testing.T) {
	n := &NodeResults{Metric: "m", Rows: []NodeResult{{Node: "untested", Model: FederatedModel},
		{Model: FederatedModel, Metrics: map[string]float64{"m": -99}}}}
	for i := range 25 {
		n.Rows = append(n.Rows, NodeResult{Node: federation.NodeName(i), Model: FederatedModel,
			Metrics: map[string]float64{"m": float64(i * 7 % 25)}})
	}
	for lower, want := range map[bool][3]float64{false: {0, .5, 23.5}, true: {24, 23.5, .5}} {
		n.LowerIsBetter = lower
		n.summarise()
		s := n.Summaries[FederatedModel]
		if [3]float64{s.Worst, s.WorstTenth, s.BestTenth} != want ||
			math.Abs(s.Variance-52) > 1e-9 ||
			len(n.WorstTenth(FederatedModel)) != 2 {
			t.Errorf("lower is better %v: %+v", lower, s)
		}
	}
}

func TestEqualValuesHaveNoVariance(t *testing.T) {
	if s := spreadOf([]float64{.5, .5, .5, .5, .5, .5}); s.Variance != 0 || s.Mean != .5 {
		t.Errorf("%+v", s)
	}
}

// The label is the sign of the input. Client c has the wrong label on c of its 10 test examples.
// Client 3 has only test examples, and client 4 has only training examples.
func TestNodesAreEvaluatedOnTheirClients(t *testing.T) {
	d := &dataset.Dataset{Natural: "client", Columns: map[string][]int32{}}
	d.Train.Input, d.Train.Targets, d.Train.Classes = []int{1}, 1, 2
	d.Test = d.Train
	for i := range 40 {
		client := int32(i / 10)
		input := float32(i%2*2 - 1)
		label := float32(i % 2)
		d.Train.X, d.Train.Y = append(d.Train.X, input), append(d.Train.Y, label)
		d.Columns["client"] = append(d.Columns["client"], client+client/3)
		if i%10 < int(client) {
			label = 1 - label
		}
		d.Test.X, d.Test.Y = append(d.Test.X, input), append(d.Test.Y, label)
		d.TestOwners = append(d.TestOwners, client)
	}
	n := resultOf(t, Experiment{Own: Own{Data: d}, Partition: partition.Settings{Kind: "natural"},
		Architecture: model.Architecture{Name: "logistic"}, Rounds: 5,
		Local: fedavg.LocalSettings{LearningRate: 1}}, RunConfig{}).PerNode
	var got [][]string
	for _, cells := range NodeCSVRows(n.Rows) {
		got = append(got, cells[2:6])
	}
	want := [][]string{{"model", "train_examples", "test_examples", "accuracy"},
		{"federated", "10", "10", "1"}, {"federated", "10", "10", "0.9"},
		{"federated", "10", "10", "0.8"}, {"federated", "10", "0", ""},
		{"federated", "", "10", "0.7"}}
	if !reflect.DeepEqual(got, want) || n.Summaries[FederatedModel].Worst != .8 {
		t.Errorf("%v, %+v", got, n.Summaries)
	}
}

func TestNodesAddUpToTheTestSet(t *testing.T) {
	for name, change := range map[string]func(*Experiment){
		"shards": func(*Experiment) {},
		"noise":  func(x *Experiment) { x.Partition = partition.Settings{Kind: "noise"} },
		"best":   func(x *Experiment) { x.Release = "best" },
		"fedper": func(x *Experiment) {
			x.Strategy = fedavg.StrategySettings{Name: "fedper", PersonalLast: 1}
		},
		"synthetic": func(x *Experiment) {
			x.Own.Data = nil
			x.Data = DataSettings{Name: "fedprox-synthetic"}
			x.Partition = partition.Settings{Kind: "natural"}
		},
	} {
		x := skewed()
		x.Rounds = 3
		change(&x)
		r := resultOf(t, x, RunConfig{})
		var examples, correct, loss float64
		for _, row := range r.PerNode.Ranked(FederatedModel) {
			examples += float64(row.TestExamples)
			correct += float64(row.TestExamples) * row.Metrics["accuracy"]
			loss += float64(row.TestExamples) * row.Metrics["loss"]
		}
		off := math.Abs(correct/examples-r.Final.Accuracy) + math.Abs(loss/examples-r.Final.Loss)
		if !(off < 1e-9) ||
			(r.PerNode.Examples == ClientExamples) != (name == "synthetic") ||
			(r.PerNode.PersonalMetrics() != nil) != (name == "fedper") {
			t.Errorf("%s: %+v, want a total of %+v", name, r.PerNode, r.Final)
		}
	}
}

func TestEvaluatorMetricsOfEachNode(t *testing.T) {
	tier.Programs.Require(t)
	x := withTrainer(t, Experiment{Partition: partition.Settings{Nodes: 3}, Rounds: 1}, "json", `
import choir
@choir.trainer
def train(model, rows, task):
    return 1
@choir.evaluator
def evaluate(model, task):
    n = task.node_settings["partition-id"]
    task.metrics.update(dice=n / 4, model=7)
    return n, None, n
choir.serve({"w": [0]})
`)
	n := resultOf(t, x, RunConfig{Workers: 1}).PerNode
	table := NodeCSVRows(n.Rows)
	if !reflect.DeepEqual(table[0][5:], []string{"dice", "eval.model", "loss"}) ||
		!reflect.DeepEqual(table[1][4:], []string{"0", "", "", ""}) ||
		!reflect.DeepEqual(table[3][2:], []string{"federated", "", "2", "0.5", "7", "2"}) ||
		!reflect.DeepEqual(n.EvaluatorMetrics, []string{"dice", "eval.model"}) ||
		n.Metric != "loss" || n.Summaries[FederatedModel].Worst != 2 {
		t.Errorf("%v, %+v", table, n)
	}
}
