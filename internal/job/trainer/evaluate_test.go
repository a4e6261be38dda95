package trainer

import (
	"testing"

	"choir.example/internal/testutil/python"
	"choir.example/internal/testutil/tier"
	"choir.example/model"
	"choir.example/model/task"
)

// evaluated returns the accuracy and the loss that a node reports for a job.
func evaluated(t *testing.T, p *Program, m *model.Model, job string) [2]int64 {
	t.Helper()
	s, err := p.Open(m, Caller{Node: "n1", Job: job})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	e, err := s.Evaluate(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	values := task.Values(task.ForClasses(2), &e)
	return [2]int64{values[0], values[len(values)-1]}
}

func TestAnEvaluatorsResultIsReportedOrOmitted(t *testing.T) {
	tier.Programs.Require(t)
	t.Parallel()
	command, start := python.Trainer(t, t.TempDir(), "json", `
import choir
choir.trainer(lambda model, rows, task: 1)
choir.evaluator(lambda model, task: eval(task.job))
choir.serve({"w": [1, 2]})`)
	p, m := opened(t, Config{Command: command}, model.Architecture{Model: start})
	for result, want := range map[string][2]int64{
		"4, 0, 300": {0, 300e6}, "4, None, 1": {task.Unknown, 1e6}, "4, 1, -1": {250_000, task.Unknown},
	} {
		if got := evaluated(t, p, m, result); got != want {
			t.Errorf("%s: %v; want %v", result, got, want)
		}
	}
}

func TestAFlowerEvaluationMayLackALoss(t *testing.T) {
	tier.Flower.Require(t)
	t.Parallel()
	command, start := python.Packaged(t, t.TempDir(), "flwr", `
import os
os.environ["FLWR_TELEMETRY_ENABLED"] = "0"
import choir, numpy
from flwr.app import ArrayRecord, Message, MetricRecord, RecordDict
from flwr.clientapp import ClientApp
app = ClientApp()
replies = [{}, {"loss": -1.0}]
@app.train()
def train(msg, context): ...
@app.evaluate()
def evaluate(msg, context):
    metrics = MetricRecord({"num-examples": 4, "accuracy": 0.5, **replies.pop()})
    return Message(content=RecordDict({"metrics": metrics}), reply_to=msg)
choir.serve(app, start=ArrayRecord([numpy.array([1., 2])]))`)
	p, m := opened(t, Config{Command: command}, model.Architecture{Model: start})
	for range 2 {
		if got := evaluated(t, p, m, "j"); got != [2]int64{500_000, task.Unknown} {
			t.Error(got)
		}
	}
}
