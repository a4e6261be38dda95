//go:build linux

package live_test

import (
	"os/exec"
	"strings"
	"testing"

	"choir.example/internal/testutil/python"
	"choir.example/internal/testutil/tier"
)

// speller replies with the question, one character at a time.
const speller = `import time
import choir

@choir.trainer
def train(model, rows, task):
    for _ in rows:
        model["w"][0] = 1.0

@choir.scorer
def score(model, x, y):
    return [2 - model["w"][0]] * len(y), [1] * len(y)

@choir.generator
def generate(model, x, task):
    task.prompt_tokens = len(x[0])
    if x[0] == "slow":
        time.sleep(2)
    yield from x[0]

choir.serve({"w": [0.0]})
`

// The openai client and LangChain work with their default settings.
func TestChatClients(t *testing.T) {
	tier.CostlyPython.Require(t)
	t.Parallel()
	interpreter := python.With(t, "openai,langchain_openai")
	s, _ := withTrainer(t, 1, 1, "json", speller)
	write(t, s.path("tags.yaml"), tagSchema)
	s.importTags("n1")
	s.submitText("tags", "schema: tags.yaml\nminimum_cohort: 1\nrounds: 1\n"+external)
	s.serves("n1", "tags", 1)

	address := loopback.FindString(read(t, s.path("n1.yaml")))
	clients := exec.CommandContext(t.Context(), interpreter, "testdata/test_chat_clients.py",
		"http://"+address+"/v1")
	var failure strings.Builder
	clients.Stderr = &failure
	id, err := clients.Output()
	if err != nil {
		t.Fatalf("%v\n%s", err, &failure)
	}

	// That completion named its customer only in safety_identifier.
	s.choir("feedback", strings.TrimSpace(string(id)), "oolong", "--config", "n1.yaml")
	s.prints("data show --owner eve --config n1.yaml", "oolong")
	s.choir("data", "erase", "--owner", "eve", "--yes", "--config", "n1.yaml")
	out, _, _ := s.try("data", "show", "--owner", "eve", "--config", "n1.yaml")
	if strings.Contains(out, "oolong") {
		t.Errorf("after an erasure: %s", out)
	}
}
