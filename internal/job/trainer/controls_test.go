//go:build unix

package trainer

import (
	"fmt"
	"strings"
	"testing"

	"choir.example/fedavg"
	"choir.example/internal/testutil/python"
	"choir.example/internal/testutil/tier"
	"choir.example/model"
)

func TestLocalStepsAndEmptyState(t *testing.T) {
	tier.Programs.Require(t)
	command, start := python.Trainer(t, t.TempDir(), "json", faulty)
	p, m := opened(t, Config{Command: command}, model.Architecture{Model: start})
	for _, c := range []struct{ code, failure string }{
		{"assert [len(y) for x, y in rows] * task.epochs == [2, 1, 2, 1, 2, 1, 2]", ""},
		{"rows.drop_last = True; assert [len(y) for x, y in rows] == [2] * 7", ""},
		{"assert len({str(x) for x, y in rows}) > 2", ""}, // passes differ in their order
		{"task.steps = task.local_steps; assert task.state == {}", ""},
		{"pass", "local.steps is 7, but choir counted 0 steps"},
		{"list(rows), list(rows)", "choir counted 14 steps"},
		{"task.local_steps = 0; task.steps = 7", "update its choir.py"}, // as an older file replies
		{"list(rows); task.state['f'] = sys.stdin", "task.state cannot be saved"},
		{"list(rows); task.state = 1", "expected a dict"},
	} {
		s, _, err := trained(t.Context(), p, m, c.code, fedavg.LocalConfig{Epochs: 3, Steps: 7, Batch: 2})
		if (err == nil) != (c.failure == "") || !strings.Contains(fmt.Sprint(err), c.failure) {
			t.Errorf("%s: got %v, want %q", c.code, err, c.failure)
		}
		if len(s.Personal) > 0 {
			t.Errorf("%s: an empty state takes %d bytes", c.code, len(s.Personal))
		}
	}
}

func TestAReturnedCopyOfTheWeightsIsRefused(t *testing.T) {
	tier.Programs.Require(t)
	checkReturnedCopies(t, "json")
}

func TestAReturnedCopyOfArraysIsRefused(t *testing.T) {
	tier.Python.Require(t)
	checkReturnedCopies(t, "numpy")
}

func checkReturnedCopies(t *testing.T, needs string) {
	command, start := python.Trainer(t, t.TempDir(), needs, "import choir, copy, "+needs+`
@choir.trainer
def train(model, rows, task):
    model["w"][0] = 5
    own = {"w": model["w"].copy() if hasattr(model["w"], "copy") else list(model["w"])}
    other = copy.deepcopy(own)
    other["w"][1] = 7
    class KerasOnTorch:
        def state_dict(self): return {"_torch_params.w": other["w"]}
        def get_weights(self): return [other["w"]]
    return eval(task.job)
choir.serve({"w": [1, 2]})`)
	p, m := opened(t, Config{Command: command}, model.Architecture{Model: start})
	for result, isRefused := range map[string]bool{
		"other": true, "other, 3": true, "[other['w']]": true, "[other['w']], 3, {}": true,
		"own": false, "[own['w']], 3": false, "model": false, "0.5": false, "None": false,
		"{'loss': 0.5}": false, "[0.5, 0.4, 0.3]": false, "'done'": false,
		"KerasOnTorch()": true,
	} {
		_, _, err := trained(t.Context(), p, m, result, fedavg.LocalConfig{Epochs: 1, Batch: 2})
		if (err != nil) != isRefused || err != nil && !strings.Contains(err.Error(), "in place") {
			t.Errorf("with %s, return %s: %v", needs, result, err)
		}
	}
}

func TestOnlyPersonalTensorsOutlastAnErasure(t *testing.T) {
	tier.Programs.Require(t)
	command, start := python.Trainer(t, t.TempDir(), "json", `import choir
@choir.trainer
def train(model, rows, task):
    task.state["rows"] = list(rows)
choir.serve({"w": [1, 2], "own": [3, 4, 5]})`)
	p, m := opened(t, Config{Command: command},
		model.Architecture{Model: start, Personal: []string{"own"}})
	s, _, err := trained(t.Context(), p, m, "job", fedavg.LocalConfig{Epochs: 1, Batch: 2})
	const tensors = 3 * 4
	if err != nil || s.Erasable == 0 || s.Erasable != len(s.Personal)-tensors {
		t.Errorf("%d of %d bytes are erasable: %v", s.Erasable, len(s.Personal), err)
	}
}

func TestTaskStateIsErasable(t *testing.T) {
	tier.Programs.Require(t)
	command, start := python.Trainer(t, t.TempDir(), "json", faulty)
	p, m := opened(t, Config{Command: command}, model.Architecture{Model: start})
	s, _, err := trained(t.Context(), p, m, "task.state['rows'] = list(rows)",
		fedavg.LocalConfig{Epochs: 1, Batch: 2})
	if err != nil || s.Erasable == 0 || s.Erasable != len(s.Personal) {
		t.Errorf("%d of %d bytes are erasable: %v", s.Erasable, len(s.Personal), err)
	}
}
