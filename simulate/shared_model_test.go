package simulate

import (
	"reflect"
	"strings"
	"testing"

	"choir.example/internal/testutil/python"
	"choir.example/internal/testutil/tier"
	"choir.example/simulate/partition"
)

// careless is the part of a trainer that changes the model wherever it can. The tensors are w,
// which is shared, own, which is personal, and the integer n. It reports what it found on arrival.
const careless = `
def arrive(model, task):
    t = model.state_dict() if hasattr(model, "state_dict") else model
    task.metrics.update({name: float(t[name][0]) for name in ("w", "own", "n")})
    task.metrics["random"] = random.random()
    t["w"][0] += task.node_settings["partition-id"] + 1
    t["own"][0] += task.node_settings["partition-id"] + 1
    t["n"][0] += 1
    return 1
choir.trainer(lambda model, rows, task: arrive(model, task))
choir.evaluator(lambda model, task: (arrive(model, task), None, 0.5))
hello = choir._hello
if "AS_VERSION_7" in choir.os.environ:
    choir._hello = lambda request: {**hello(request), "resets": False, "maps": False}
`

type trainerCase struct {
	workers int
	env     []string
}

// Node i of 3 adds i to w and to own in each of 2 rounds. So each evaluator must find w = 2·2 and
// own = 2i, and no node may find a change of n.
func checkNodesAreIsolated(t *testing.T, needs, serve string, cases ...trainerCase) {
	x := withTrainer(t, Experiment{Partition: partition.Settings{Nodes: 3}, Rounds: 2}, needs,
		"import choir, random, "+needs+careless+serve)
	x.Architecture.Personal = []string{"own"}
	var first *Result
	for _, c := range cases {
		x.Trainer.Env = c.env
		r := resultOf(t, x, RunConfig{Workers: c.workers})
		if len(r.PerNode.Rows) != 3 || r.Metrics["train.w"] != 2 || r.Metrics["train.n"] != 0 {
			t.Fatalf("%+v: rows %v, metrics %v", c, r.PerNode.Rows, r.Metrics)
		}
		for i, row := range r.PerNode.Rows {
			if m := row.Metrics; m["w"] != 4 || m["own"] != float64(2*i+2) || m["n"] != 0 {
				t.Errorf("%+v: %s found %v", c, row.Node, m)
			}
		}
		if first == nil {
			first = r
		}
		if r.ModelDigest != first.ModelDigest || !reflect.DeepEqual(r.Metrics, first.Metrics) {
			t.Errorf("%+v: metrics %v, want %v", c, r.Metrics, first.Metrics)
		}
	}
}

func TestNodesOfATrainerAreIsolated(t *testing.T) {
	tier.Programs.Require(t)
	checkNodesAreIsolated(t, "json", `
n, stored = [0], choir._stored
choir._stored = lambda t: ("I64", [1], bytes(8)) if t is n else stored(t)
choir.serve({"w": [0.], "own": [0.], "n": n})`,
		trainerCase{workers: 1}, trainerCase{workers: 2},
		trainerCase{workers: 1, env: []string{"AS_VERSION_7=1"}})
}

func TestNodesOfAModuleAreIsolated(t *testing.T) {
	tier.Python.Require(t)
	checkNodesAreIsolated(t, "torch", `
net = torch.nn.Module()
for name, kind in {"w": torch.bfloat16, "own": torch.float32, "n": torch.int64}.items():
    net.register_buffer(name, torch.zeros(1, dtype=kind))
choir.serve(net)`, trainerCase{workers: 1})
}

// An array that a loop has kept from one node does not show the next node's changes.
func TestKeptArraysStayWithTheirNode(t *testing.T) {
	tier.Python.Require(t)
	x := withTrainer(t, Experiment{Partition: partition.Settings{Nodes: 3}, Rounds: 2}, "numpy", `
import choir, numpy
kept = []
@choir.trainer
def train(model, rows, task):
    model["w"] += task.node_settings["partition-id"] + 1
    kept.append(model["w"])
    task.metrics["first"] = kept[0][0]
    return 1
choir.serve({"w": numpy.zeros(1, "f4")})`)
	if got := resultOf(t, x, RunConfig{Workers: 1}).Metrics["train.first"]; got != 1 {
		t.Errorf("the first node's array holds %v, want 1", got)
	}
}

// Three rounds have four models, whatever the number of nodes. The model of an evaluation is also
// that of the next training.
func TestATrainerReceivesEachModelOnce(t *testing.T) {
	tier.Programs.Require(t)
	script := strings.Replace(python.Reporter, `reply = {"protocol": 1}`, `
    reply = {"protocol": 1, "resets": True}
    models = [*vars().get("models", []), q.get("model")]
    assert q["do"] == "hello" or q["reset"]`, 1)
	script = strings.Replace(script, `"f1":`, `"models": len(set(models) - {None}), "f1":`, 1)
	x := withTrainer(t, Experiment{Partition: partition.Settings{Nodes: 5}, Rounds: 3,
		Settings: map[string]any{"factor": 3, "on": true, "off": false, "text": "3"}}, "json", script)
	if got := resultOf(t, x, RunConfig{Workers: 1}).Metrics["models"]; got != 4 {
		t.Errorf("the trainer received %v models, want 4", got)
	}
}

// The first node of each worker waits until the other worker evaluates too.
func TestAllWorkersEvaluate(t *testing.T) {
	tier.Programs.Require(t)
	x := withTrainer(t, Experiment{Partition: partition.Settings{Nodes: 2}, Rounds: 1}, "json", `
import choir, os
choir.trainer(lambda model, rows, task: 1)
@choir.evaluator
def evaluate(model, task):
    task.metrics["worker"] = task.worker
    pipe = os.path.join(os.path.dirname(__file__), "pipe")
    with choir.contextlib.suppress(FileExistsError):
        os.mkfifo(pipe)
    choir.signal.alarm(180)  # turns a hang into a failure
    open(pipe, "rw"[task.worker]).close()
    return 1, None, 0.5
choir.serve({"w": [0.]})`)
	if got := resultOf(t, x, RunConfig{Workers: 2}).Metrics["worker"]; got != 0.5 {
		t.Errorf("the mean worker is %v, want 0.5", got)
	}
}
