//go:build linux

package live_test

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"choir.example/internal/testutil/freeport"
	"choir.example/internal/testutil/python"
	"choir.example/internal/testutil/tier"
)

// counting adds 1 to its weight in each round, and notes the round's process.
const counting = `import os
import choir

@choir.trainer
def train(model, rows, task):
    with open(task.node + ".pids", "a") as file:
        print(os.getpid(), file=file)
    model["w"][0] += 1

@choir.predictor
def logits(model, x):
    import sign
    return [sign.SIGN * model["w"][0] for _ in x]

choir.serve({"w": [0]})
`

// The weight is 2 after the first run and 4 after the second, whose code negates the logit.
func TestTrainerCodeChanges(t *testing.T) {
	tier.Programs.Require(t)
	t.Parallel()
	s, _ := withTrainer(t, 1, 0, "json", counting)
	install := func(sign string) { write(t, s.path("sign.py"), "SIGN = "+sign+"\n") }
	save := func() {
		must(t, s.dir, python.With(t, "json"), "train.py", "--save", "start.safetensors")
	}
	start := func(node string, seed int) {
		write(t, s.path(node+".yaml"), fmt.Sprintf("name: %[1]s\ndir: %[1]s\nhttp: 127.0.0.1:%s\n"+
			"health: 127.0.0.1:%s\npoll: 1s\ntrainer: {command: [%s, train.py]}\n",
			node, freeport.Port(t), freeport.Port(t), python.With(t, "json")))
		s.enrol(node)
		s.generate(node, seed, 200)
	}
	predicts := func(version uint64, want string) {
		t.Helper()
		s.serves("n1", "daily", version)
		out := s.prints("predict daily " + session + " --config n1.yaml -o json")
		if got := firstOutput(t, out); !strings.HasPrefix(got, want) {
			t.Errorf("release %d predicts %s; want %s", version, got, want)
		}
	}
	codeOf := func(version string) string {
		out := s.prints("model show daily --version "+version, "trainer code: ")
		return regexp.MustCompile(`trainer code: (\w+)`).FindStringSubmatch(out)[1]
	}
	install("1")
	save()
	write(t, s.path("train.py"), strings.ReplaceAll(counting, "\n", "\r\n"))
	start("n1", 1)
	keys := external + "schema: shop.yaml\nrounds: 2\nminimum_cohort: 1\n" +
		"compression: {codec: none}\nrelease: last\n"
	s.submitText("daily", keys+"every: 24h\n")
	predicts(1, "0.88")
	first := codeOf("1")
	s.prints("job show daily -o json", `"trainer_code":"`+first)

	// Both rounds share a process, which ends after the run.
	pids := strings.Fields(read(t, s.path("n1.pids")))
	if len(pids) != 2 || pids[0] != pids[1] {
		t.Fatalf("the rounds ran in the processes %v", pids)
	}
	eventually(t, tier.Timeout, "the training process ends", func() error {
		if _, err := os.Stat(filepath.Join("/proc", pids[0])); err == nil {
			return fmt.Errorf("process %s is running", pids[0])
		}
		return nil
	})

	// The owner installs other code. A job that names the old code waits.
	install("-1.0")
	s.submitText("stale", keys)
	s.until(tier.Timeout, "sign.py differs\n            fix: install", "node", "status", "--config",
		"n1.yaml")
	out := s.until(tier.Timeout, "other code", "job", "show", "stale")
	if strings.Contains(out, "sign.py") {
		t.Errorf("the operator sees the node's files:\n%s", out)
	}
	s.choir("job", "stop", "stale")
	s.procs["n1"].kill()
	s.again("n1")
	s.ready("n1")
	predicts(1, "0.88")

	// An update adopts the code. Its model is not compared with one of other code.
	rounds := strings.Count(s.prints("job show daily"), "statistics")
	save()
	s.prints("job update daily daily.job.yaml", "trainer code: from "+first[:12], "in sign.py",
		"other trainer code")
	s.choir("job", "continue", "daily")
	s.until(tier.Timeout, "held, because", "model", "show", "daily", "--version", "2")
	if out := s.prints("job show daily"); strings.Count(out, "statistics") != rounds {
		t.Errorf("the job has not kept its statistics:\n%s", out)
	}
	s.choir("model", "release", "daily", "--version", "2")
	predicts(3, "0.017")
	if second := codeOf("3"); second == first {
		t.Errorf("both releases name the code %s", first)
	}

	// Only the node that once had the first code can serve a rollback to it.
	start("n2", 2)
	s.serves("n2", "daily", 3)
	s.choir("model", "rollback", "daily", "--to", "1")
	predicts(4, "0.88")
	if again := codeOf("4"); again != first {
		t.Errorf("the rollback names the code %s; want %s", again, first)
	}
	s.until(tier.Timeout, "does not serve release 4 of daily: the release needs the trainer code "+
		first[:12], "node", "status", "--config", "n2.yaml")

	write(t, s.path("train.py"), strings.Replace(counting, `{"w"`, `{"v"`, 1))
	save()
	s.refuses("other tensors", "job", "update", "daily", "daily.job.yaml")
}
