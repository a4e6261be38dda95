package simulate

import (
	"encoding/json"
	"fmt"
	"math"
	"strings"
	"testing"

	"choir.example/internal/testutil/python"
	"choir.example/internal/testutil/tier"
	"choir.example/model"
	"choir.example/simulate/partition"
)

// evaluating returns an experiment of one round whose evaluator returns a Python expression. In it,
// n is the node's index, from 0 to 2.
func evaluating(t *testing.T, expression string, personal ...string) Experiment {
	x := withTrainer(t, Experiment{Partition: partition.Settings{Nodes: 3}, Rounds: 1}, "json",
		strings.Replace(counter, `return 1, None, model["w"][0]`,
			"n = task.node_settings[\"partition-id\"]\n    return "+expression, 1))
	x.Architecture.Personal = personal
	return x
}

func TestTrainerWithoutEvaluatorHasNoLoss(t *testing.T) {
	tier.Programs.Require(t)
	x := withTrainer(t, counting(t), "json", strings.Replace(counter, "@choir.evaluator", "", 1))
	r := resultOf(t, x, RunConfig{Workers: 1, Progress: func(p Point) {
		if !math.IsNaN(p.Loss) || !math.IsNaN(p.Accuracy) {
			t.Errorf("round %+v", p)
		}
	}})
	b, err := json.Marshal(r)
	if err != nil || strings.Contains(string(b), `"loss":0`) || r.Rounds != 4 ||
		!strings.Contains(fmt.Sprint(r.Notes), "add a @choir.evaluator") {
		t.Errorf("%s, %v", b, err)
	}
}

func TestOldResultWithoutEvaluatorHasNoLoss(t *testing.T) {
	var r Result
	err := json.Unmarshal([]byte(`{"final":{"accuracy":0,"loss":0},"figures":{"loss":0},`+
		`"series":[{"round":1,"accuracy":0,"loss":0}]}`), &r)
	if err != nil || !r.Final.Unmeasured || r.Figures != nil || r.Classifies() || r.Best() != nil {
		t.Errorf("%+v, %v", r, err)
	}
}

func TestLossOfZeroIsMeasured(t *testing.T) {
	tier.Programs.Require(t)
	b, err := json.Marshal(resultOf(t, evaluating(t, "1, None, 0"), RunConfig{Workers: 1}))
	var r Result
	if err != nil || json.Unmarshal(b, &r) != nil || r.Final.Unmeasured || r.Best() == nil {
		t.Errorf("%s, %v", b, err)
	}
}

func TestEvaluatorMistakesAreNamed(t *testing.T) {
	tier.Programs.Require(t)
	for expression, want := range map[string]string{
		"10, .83, .5": "0.83 as the number of correct predictions; return a count",
		".5, 8, 10":   "0.5 as the number of examples",
		"10, .5":      "return three values: the number of examples, the number of correct",
		"None":        "return three values",
	} {
		_, err := Run(t.Context(), evaluating(t, expression), RunConfig{Workers: 1})
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: got %v, want %q", expression, err, want)
		}
	}
}

// Node 0 does not count. The others have 0 and 29 correct, although .29 * 100 is below 29.
func TestAccuracyOmitsNodesThatDoNotCount(t *testing.T) {
	tier.Programs.Require(t)
	r := resultOf(t, evaluating(t, "100., [None, 0, .29 * 100][n], 1", "count"),
		RunConfig{Workers: 1})
	_, has := r.PerNode.Rows[0].Metrics["accuracy"]
	if r.Final.Accuracy != .145 || has ||
		r.PerNode.PersonalMetrics()["personal.accuracy"] != .145 ||
		!strings.Contains(fmt.Sprint(r.Notes), "the accuracy omits") {
		t.Errorf("%+v, by node %+v, notes %q", r.Final, r.PerNode, r.Notes)
	}
}

func TestFlowerAccuracyIsExact(t *testing.T) {
	tier.Flower.Require(t)
	x := Experiment{Partition: partition.Settings{Nodes: 2}, Rounds: 1,
		Architecture: model.Architecture{Name: model.ExternalName}}
	x.Trainer.Command, x.Architecture.Model = python.Packaged(t, t.TempDir(), "flwr", `
import choir, numpy
from flwr.client import NumPyClient
class Client(NumPyClient):
    def fit(self, arrays, config):
        return arrays, 1, {}
    def evaluate(self, arrays, config):
        return 1., 4, {"accuracy": .6}
choir.serve(lambda context: Client(), start=[numpy.zeros(1, "float32")])`)
	r := resultOf(t, x, RunConfig{Workers: 1})
	if r.Final.Accuracy != .6 || r.PerNode.Summaries[FederatedModel].WorstTenth != .6 {
		t.Errorf("%+v, by node %+v", r.Final, r.PerNode)
	}
}

func TestFlowerAppWithoutALossHasNone(t *testing.T) {
	tier.Flower.Require(t)
	x := Experiment{Partition: partition.Settings{Nodes: 2}, Rounds: 1,
		Architecture: model.Architecture{Name: model.ExternalName}}
	x.Trainer.Command, x.Architecture.Model = python.Packaged(t, t.TempDir(), "flwr", `
import os
os.environ["FLWR_TELEMETRY_ENABLED"] = "0"
import choir, numpy
from flwr.app import ArrayRecord, Message, MetricRecord, RecordDict
from flwr.clientapp import ClientApp
app = ClientApp()
@app.train()
def train(msg, context):
    records = {"arrays": msg.content["arrays"], "metrics": MetricRecord({"num-examples": 4})}
    return Message(content=RecordDict(records), reply_to=msg)
@app.evaluate()
def evaluate(msg, context):
    metrics = MetricRecord({"num-examples": 4, "accuracy": 0.5})
    return Message(content=RecordDict({"metrics": metrics}), reply_to=msg)
choir.serve(app, start=ArrayRecord([numpy.array([1., 2])]))`)
	var last Point
	r := resultOf(t, x, RunConfig{Workers: 1, Progress: func(p Point) { last = p }})
	b, err := json.Marshal([]any{r, last})
	if err != nil || strings.Contains(string(b), `"loss":0`) {
		t.Fatalf("%s, %v", b, err)
	}
	var result Result
	var point Point
	err = json.Unmarshal(b, &[]any{&result, &point})
	if err != nil || result.Final != (Measured{Accuracy: .5, NoLoss: true}) || point.Accuracy != .5 ||
		!math.IsNaN(point.Loss) {
		t.Errorf("read %+v and %+v, %v", result.Final, point, err)
	}
}
