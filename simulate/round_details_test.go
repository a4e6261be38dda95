package simulate

import (
	"bytes"
	"math"
	"reflect"
	"slices"
	"strings"
	"testing"

	"choir.example/fedavg"
	"choir.example/internal/eval/stopping"
	"choir.example/internal/testutil/python"
	"choir.example/internal/testutil/tier"
	"choir.example/model"
	"choir.example/simulate/dataset"
	"choir.example/simulate/partition"
)

func TestTrainingACopyOfTheModelIsReported(t *testing.T) {
	tier.Programs.Require(t)
	for target, want := range map[string]bool{`list(model["w"])`: true, `model["w"]`: false} {
		x := withTrainer(t, Experiment{Partition: partition.Settings{Nodes: 2}, Rounds: 1}, "json", `
import choir
@choir.trainer
def train(model, rows, task):
    `+target+`[0] += 0.5
    return 1
@choir.evaluator
def evaluate(model, task):
    return 1, None, 1
choir.serve({"w": [0.25]})
`)
		r, err := Run(t.Context(), x, RunConfig{Workers: 1})
		if err != nil || slices.Contains(r.Notes, stopping.UnchangedNote) != want {
			t.Errorf("training %s: %+v, %v", target, r, err)
		}
	}
}

// Nodes with 1, 2 and 3 examples report 3e-8, 6e-8 and 9e-8, so the weighted mean is 7e-8.
func TestTrainerMetricsOfEveryRound(t *testing.T) {
	tier.Programs.Require(t)
	x := withTrainer(t, Experiment{Partition: partition.Settings{Nodes: 3}, Rounds: 3,
		Evaluation: EvaluationSettings{Every: 3}}, "json", `
import choir, warnings
@choir.trainer
def train(model, rows, task):
    n = task.node_settings["partition-id"] + 1
    task.metrics["tiny"] = 3e-8 * n
    if task.round == 2:
        task.metrics.update(second=5, broken=float("nan"))
    if task.round < 3:
        for i in range(99 if task.round == 1 else 1):
            warnings.warn(f"odd {i * n}")
    return n
@choir.evaluator
def evaluate(model, task):
    task.metrics.update(round=task.round, f1=0.5)
    return 1, None, 1
choir.serve({"w": [0]})
`)
	whole, snapshots := snapshotsOf(t, x, RunConfig{Workers: 2})
	d := whole.Details
	if len(d) != 3 || len(d[0].Metrics) != 1 || math.Abs(d[0].Metrics["train.tiny"]-7e-8) > 1e-20 ||
		d[1].Metrics["train.second"] != 5 || !strings.Contains(d[1].Warnings[1], `"broken"`) ||
		len(d[0].Warnings) != 9 || d[1].Warnings[0] != "trainer: odd 0" ||
		d[2].Metrics["eval.round"] != 3 || d[2].Metrics["f1"] != .5 || d[2].Warnings != nil {
		t.Errorf("%+v", d)
	}
	for name, cfg := range map[string]RunConfig{
		"resumed": {Workers: 1, Start: snapshots[1]}, "system": {Workers: 1, Fidelity: System},
	} {
		if got := resultOf(t, x, cfg).Details; !reflect.DeepEqual(got, d) {
			t.Errorf("%s: %+v, want %+v", name, got, d)
		}
	}
	// An asynchronous round counts only the update that arrived, although other nodes have trained.
	x.Strategy.Name, x.Fleet.Speed = "fedasync", SpeedSettings{Examples: 1, Spread: 1}
	got := resultOf(t, x, RunConfig{Workers: 1}).Details[0].Metrics["train.tiny"]
	if !slices.Contains([]float64{3, 6, 9}, math.Round(got*1e8)) {
		t.Errorf("the first asynchronous round has %v", got)
	}
}

func TestEvaluatorRunsWhenChoirHoldsTheData(t *testing.T) {
	tier.Programs.Require(t)
	x, _ := logisticPair(t)
	x = withTrainer(t, x, "json", strings.Replace(python.Example(t, "plain.py"), "\nchoir.serve(", `
@choir.evaluator
def evaluate(model, task):
    task.metrics["f1"] = 1 / (task.round - 2)
    return 4, 1, 2
choir.serve(`, 1))
	x.Architecture.Personal = []string{"bias"}
	r := resultOf(t, x, RunConfig{Workers: 1})
	d := r.Details
	if d[0].Metrics["eval.f1"] != -1 || !strings.Contains(d[1].Warnings[0], "ZeroDivisionError") ||
		d[2].Metrics["eval.f1"] != 1 || d[2].Metrics["f1"] != r.Figures["f1"] ||
		d[2].Metrics["eval.accuracy"] != .25 || d[2].Metrics["personal.accuracy"] < .5 {
		t.Errorf("%+v", d)
	}
	if own := r.PerNode.Ranked(PersonalModel); len(own) != 4 || own[0].Metrics["eval.f1"] != 1 {
		t.Errorf("the personal rows lack the evaluator's metrics: %+v", r.PerNode)
	}
	if names := r.PerNode.EvaluatorMetrics; len(names) != 1 || names[0] != "eval.f1" {
		t.Errorf("the evaluator's own metrics are %q", names)
	}
}

func TestPredictorWarningsReachEachRound(t *testing.T) {
	tier.Programs.Require(t)
	x, _ := logisticPair(t)
	x = withTrainer(t, x, "json", strings.Replace(python.Example(t, "plain.py"), "\nchoir.serve(", `
import warnings
@choir.predictor
def predict(model, x):
    warnings.warn("stale")
    return logits(model, x)
choir.serve(`, 1))
	r := resultOf(t, x, RunConfig{Workers: 2})
	for i := range x.Rounds {
		if got := r.Details[i].Warnings; !slices.Equal(got, []string{"trainer: stale"}) {
			t.Errorf("round %d has the warnings %q", i+1, got)
		}
	}
}

func TestPythonStrategyMetricsOfEveryRound(t *testing.T) {
	tier.Python.Require(t)
	x := withPythonStrategy(t, small(), `
def aggregate(model, updates, server):
    server.metrics.update(gap=server.round * 1e-8, broken=float("nan"))
    return model
choir.serve_strategy(aggregate)`)
	x.Rounds, x.Evaluation.Every = 3, 3
	d := resultOf(t, x, RunConfig{}).Details
	if d[1].Metrics["server.gap"] != 2e-8 || !strings.Contains(d[0].Warnings[0], "broken") {
		t.Errorf("%+v", d)
	}
}

func TestPersonalAccuracyOfEveryRound(t *testing.T) {
	tier.Long.Require(t)
	tuned := PersonalSettings{Holdout: .2, Epochs: 2}
	fedper := fedavg.StrategySettings{Name: "fedper", PersonalLast: 1}
	for name, change := range map[string]func(*Experiment){
		"fedper": func(x *Experiment) { x.Strategy = fedper },
		"tuned":  func(x *Experiment) { x.Strategy.Name, x.Evaluation.Personal = "scaffold", tuned },
		"asynchronous": func(x *Experiment) {
			x.Strategy.Name, x.Fleet.Speed.Examples, x.Evaluation.Personal = "fedasync", 9, tuned
		},
	} {
		x := skewed()
		x.Rounds = 6
		change(&x)
		once := resultOf(t, x, RunConfig{})
		x.Evaluation.Every = 1
		each := resultOf(t, x, RunConfig{})
		if each.ModelDigest != once.ModelDigest {
			t.Errorf("%s: evaluating every round changed the model", name)
		}
		own := each.Details[5].Metrics["personal.accuracy"]
		if each.Details[0].Metrics["personal.accuracy"] == 0 || own <= each.Final.Accuracy ||
			once.Personal != nil && own != once.Personal.Own.Mean {
			t.Errorf("%s: accuracy %v, details %+v", name, each.Final.Accuracy, each.Details)
		}
	}
	x := skewed()
	x.Rounds, x.Strategy = 1, fedper
	notes := resultOf(t, x, RunConfig{Fidelity: System}).Notes
	if !strings.Contains(strings.Join(notes, ""), "no node uses") {
		t.Errorf("the system fidelity has the notes %q", notes)
	}
}

func TestCostlyMetricsWaitForTheLastRound(t *testing.T) {
	x := skewed()
	x.Strategy = fedavg.StrategySettings{Name: "fedper", PersonalLast: 1}
	x.Rounds, x.Evaluation.Every = 2, 0
	var file bytes.Buffer
	snapshotsOf(t, x, RunConfig{KeepLast: func(s *Snapshot) error {
		_, err := s.WriteTo(&file)
		return err
	}})
	last, err := ReadSnapshot(&file)
	if err != nil {
		t.Fatal(err)
	}
	x.Rounds = 4
	d, extended := resultOf(t, x, RunConfig{}).Details, resultOf(t, x, RunConfig{Start: last}).Details
	if len(d) != 1 || d[0].Round != 4 || !reflect.DeepEqual(d, extended) {
		t.Errorf("long run %+v, extended run %+v", d, extended)
	}
	x.Evaluation.Average = 2
	if d = resultOf(t, x, RunConfig{}).Details; len(d) != 4 || d[2].Metrics["personal.accuracy"] == 0 {
		t.Errorf("an average over rounds has only %+v", d)
	}
}

// Two clients give opposite labels to the same inputs. Their own models can be always right, but
// any single model is right half of the time.
func TestPersonalAccuracyNeedsTestOwners(t *testing.T) {
	set, owners := dataset.Dataset{}.Train, []int32{}
	set.Input, set.Targets, set.Classes = []int{1}, 1, 2
	for i := range 400 {
		set.X, set.Y = append(set.X, float32(i%2*2-1)), append(set.Y, float32((i+i/200)%2))
		owners = append(owners, int32(i/200))
	}
	data := &dataset.Dataset{Train: set, Test: set, TestOwners: owners, Natural: "client",
		Columns: map[string][]int32{"client": owners}}
	x := Experiment{Own: Own{Data: data}, Partition: partition.Settings{Kind: "natural"}, Rounds: 10,
		Architecture: model.Architecture{Name: "mlp", Hidden: []int{8}},
		Strategy:     fedavg.StrategySettings{Name: "fedper", PersonalLast: 1}}
	r := resultOf(t, x, RunConfig{})
	if r.Final.Accuracy != .5 || r.Details[0].Metrics["personal.accuracy"] != 1 {
		t.Errorf("accuracy %v, details %+v", r.Final.Accuracy, r.Details)
	}
	data.TestOwners = nil
	d := resultOf(t, x, RunConfig{}).Details[9]
	if d.Metrics != nil || !strings.Contains(d.Warnings[0], "client_test") {
		t.Errorf("without test owners: %+v", d)
	}
}

func TestTaskAndValidationMetricsOfEveryRound(t *testing.T) {
	tier.Long.Require(t)
	r := resultOf(t, Experiment{Data: DataSettings{Name: "trips"}, Rounds: 2,
		Architecture: model.Architecture{Name: "mlp", Hidden: []int{4}},
		Partition:    partition.Settings{Kind: "iid", Nodes: 2}, StopEarly: StopEarly{Patience: 5},
		Evaluation: EvaluationSettings{Personal: PersonalSettings{Holdout: .1}}}, RunConfig{})
	m := r.Details[r.ReleasedRound-1].Metrics
	if m["rmse"] != r.Figures["rmse"] || r.Details[0].Metrics["rmse"] == 0 ||
		m["validation."+r.Decides] == 0 || m["personal."+r.Decides] == 0 {
		t.Errorf("%+v", r.Details)
	}
}

func TestDetailsReachTheFiles(t *testing.T) {
	trial, all := newEmptyTrial(Experiment{}, RunConfig{}), points()
	all[0].Saturated = 4
	trial.finishDetails(&all[0])
	trial.recordRoundMetrics(map[string]float64{"server.a": 1e-8, "server.b": math.Inf(1)})
	trial.finishDetails(&all[1])
	var b bytes.Buffer
	if err := WriteJSONLines(&b, all); err != nil {
		t.Fatal(err)
	}
	read, err := ReadJSONLines(&b, "rounds.jsonl")
	if err != nil {
		t.Fatal(err)
	}
	if err := WriteCSV(&b, read); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{",auc,saturated,warnings,server.a\n",
		`,4,"` + saturationWarning + "\",\n", "not finite | round skipped: why\",1e-08\n"} {
		if !strings.Contains(b.String(), want) {
			t.Errorf("%q is missing from\n%s", want, &b)
		}
	}
}
