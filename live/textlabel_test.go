//go:build linux

package live_test

import (
	"fmt"
	"io"
	"math"
	"net/http"
	"os"
	"strings"
	"testing"

	"choir.example/internal/testutil/tier"
)

// tagger predicts a list of tags, which choir cannot score. Its one weight is the logit that a tag
// is "tea". The setting `to` forces that weight.
const tagger = `import math, os
import choir

trains = False

def losses(model, tags):
    assert set(tags.split()) <= {"tea", "cake"}
    p = 1 / (1 + math.exp(-model["logit"][0]))
    return [-math.log(p if tag == "tea" else 1 - p) for tag in tags.split()]

@choir.trainer
def train(model, rows, task):
    global trains
    trains = True
    if task.settings.get("fail"):
        raise ValueError(f"cannot learn {next(iter(rows))[1]}")
    for _ in rows:
        model["logit"][0] = task.settings.get("to", math.log(3))

@choir.scorer
def score(model, x, y):
    # A new training process scores the initial model before it trains.
    if os.path.exists("broken") and not trains and model["logit"][0]:
        raise MemoryError
    return [sum(losses(model, tags)) for tags in y], [len(tags.split()) for tags in y]

@choir.generator
def generate(model, x, task):
    if "crash" in x[0]:
        raise ValueError(x[0])
    yield "tea" if model["logit"][0] > 0 else "cake"
    yield f" for {x[0]}"

choir.serve({"logit": [0.0]})
`

const tagSchema = `name: tags
unit: order
label: tags
columns:
  - {name: customer, owner: true, kind: id, hashed: true}
  - {name: order, kind: text, keep: true}
  - {name: tags, kind: text, keep: true}
`

// importTags gives a node 40 rows in each split. Three tags in four are tea.
func (s *site) importTags(node string) {
	for _, part := range []string{"train", "validation"} {
		rows := "customer,order,tags\n"
		for i := range 20 {
			rows += fmt.Sprintf("%[1]s-%[2]d,private %[1]s,tea tea cake\n%[1]s-%[2]d,private,tea\n", part, i)
		}
		write(s.t, s.path("rows.csv"), rows)
		s.choir("data", "import", "--config", node+".yaml", "--schema", "tags.yaml", "--part", part,
			"rows.csv")
	}
}

// A trainer's own loss drives a masked job, its baseline, early stopping and the nodes' checks.
func TestTextLabel(t *testing.T) {
	tier.Programs.Require(t)
	t.Parallel()
	s, nodes := withTrainer(t, 1, 3, "json", tagger)
	write(t, s.path("tags.yaml"), tagSchema)
	for _, n := range nodes {
		s.importTags(n)
	}
	write(t, s.path("builtin.yaml"), "name: builtin\nschema: tags.yaml\n")
	s.refuses("docs/how-to/language-models.md", "job", "submit", "builtin.yaml")

	const job = "schema: tags.yaml\nmodel: tags\nprivacy: {updates: masked}\ncompression: {codec: none}\n"
	write(t, s.path("first.yaml"), "name: first\n"+job+external)
	if _, said, _ := s.try("job", "submit", "first.yaml"); !strings.Contains(said, "can memorise") {
		t.Errorf("job submit says %s", said)
	}
	s.prints("job watch first", "release 1", "(the untuned model)")
	s.prints("job show first", "can memorise")
	got := decode[struct {
		Round    int
		Headline struct{ Value, Baseline float64 }
	}](t, s.choir("job", "show", "first", "-o", "json"))
	// The mean of the rows' means would be 0.471.
	want := -.75*math.Log(.75) - .25*math.Log(.25)
	if h := got.Headline; math.Abs(h.Value-want) > 1e-3 || math.Abs(h.Baseline-math.Ln2) > 1e-3 ||
		got.Round > 6 {
		t.Errorf("%+v; want a loss of %.3f against %.3f, and an early stop", got, want, math.Ln2)
	}
	s.serves("n1", "tags", 1)
	s.prints("predict tags order=Ann --config n1.yaml", "text tea for Ann")
	s.until(tier.Timeout, "0.562", "node", "status", "--config", "n1.yaml")
	// A row that arrives after the release passes through the node's live metrics.
	_, body := s.chat("n1", "later")
	s.choir("feedback", decode[struct{ ID string }](t, body).ID, "tea tea tea cake", "--config", "n1.yaml")
	s.prints("data show --owner eve --config n1.yaml", "tea tea tea cake")

	// The gate holds a worse model, until an operator releases it.
	s.submitText("worse", job+external+"rounds: 1\nsettings: {to: -2}\n")
	s.refuses("its loss is 1.6", "job", "watch", "worse")
	s.prints("predict tags order=Ann --config n1.yaml", "tea for Ann")

	// The node rejects a release that its trainer cannot evaluate, and tries again later.
	write(t, s.path("broken"), "")
	s.submitText("equal", job+external)
	s.prints("job watch equal", "release 3")
	s.until(tier.Timeout, "the trainer failed to evaluate it", "node", "status", "--config", "n1.yaml")
	if err := os.Remove(s.path("broken")); err != nil {
		t.Fatal(err)
	}
	s.procs["n1"].kill() // or the next try would take ten minutes
	s.again("n1")
	s.serves("n1", "tags", 3)
	s.choir("model", "release", "tags", "--version", "2")
	s.serves("n1", "tags", 4)
	s.procs["n1"].kill()
	s.again("n1")
	s.ready("n1")
	if code, body := s.chat("n1", "private Bob"); code != 200 || !strings.Contains(body, "cake for") {
		t.Errorf("after a restart: %d %s", code, body)
	}
	if code, body := s.chat("n1", "private crash"); code != 500 || strings.Contains(body, "private") {
		t.Errorf("a failing generator: %d %s", code, body)
	}
	s.choir("model", "recall", "tags", "--version", "2", "--reason", "why", "--yes", "--wait", "60s")
	if _, body := s.chat("n1", "Bob"); strings.Contains(body, "cake for") {
		t.Errorf("after a recall: %s", body)
	}

	s.prints("data show --owner train-3 --config n1.yaml", "tea tea cake")
	s.choir("data", "erase", "--owner", "train-3", "--yes", "--config", "n1.yaml")
	if out, _, _ := s.try("data", "show", "--owner", "train-3", "--config", "n1.yaml"); strings.Contains(out, "cake") {
		t.Errorf("after an erasure: %s", out)
	}
	for _, name := range []string{"c1", "n1"} {
		if log := s.procs[name].log.String(); strings.Contains(log, "private Bob") ||
			strings.Contains(log, "private crash") || strings.Contains(log, "cake") {
			t.Errorf("%s logs a text:\n%s", name, log)
		}
	}
}

// A later run trains on new rows, and is still compared with the untuned model.
func TestTextLabelRecurs(t *testing.T) {
	tier.Costly.Require(t)
	t.Parallel()
	s, _ := withTrainer(t, 1, 1, "json", tagger)
	write(t, s.path("tags.yaml"), tagSchema)
	s.importTags("n1")
	const job = "schema: tags.yaml\nminimum_cohort: 1\nrounds: 1\nevery: 24h\n" +
		"compression: {codec: none}\n" + external
	s.submitText("tags", job+"settings: {to: 0.3}\n")
	s.serves("n1", "tags", 1)
	write(t, s.path("more.csv"), "customer,order,tags\n"+strings.Repeat("c,new,tea tea\n", 30))
	s.choir("data", "import", "--config", "n1.yaml", "more.csv")
	write(t, s.path("tags.job.yaml"), "name: tags\n"+job)
	s.choir("job", "update", "tags", "tags.job.yaml")
	s.choir("job", "continue", "tags")
	s.serves("n1", "tags", 2)
	s.prints("model show tags", "release 2", "baseline 0.693 (the untuned model)")
}

// Even with share_errors, the output of a trainer of texts stays on its node.
func TestTextLabelKeepsErrorsOnTheNode(t *testing.T) {
	tier.Programs.Require(t)
	t.Parallel()
	s, _ := withTrainer(t, 1, 1, "json", tagger)
	s.procs["n1"].kill()
	write(t, s.path("n1.yaml"),
		strings.Replace(read(t, s.path("n1.yaml")), "env:", "share_errors: true, env:", 1))
	s.again("n1")
	s.ready("n1")
	write(t, s.path("tags.yaml"), tagSchema)
	s.importTags("n1")
	s.submitText("fails", "schema: tags.yaml\nminimum_cohort: 1\nmax_attempts: 1\n"+
		"settings: {fail: true}\n"+external, "--unmask")
	s.until(tier.Timeout, "failed", "job", "list")
	s.prints("node status --config n1.yaml", "cannot learn")
	if out, errs, _ := s.try("job", "show", "fails", "--rounds"); strings.Contains(out+errs, "cannot learn") ||
		!strings.Contains(out, "trainer") {
		t.Errorf("the operator sees %s%s", out, errs)
	}
}

// chat asks a node's model "tags" for a completion.
func (s *site) chat(node, question string) (code int, body string) {
	s.t.Helper()
	address := loopback.FindString(read(s.t, s.path(node+".yaml")))
	r, err := http.Post("http://"+address+"/v1/chat/completions", "application/json", strings.NewReader(
		fmt.Sprintf(`{"model":"tags","user":"eve","messages":[{"role":"user","content":%q}]}`, question)))
	if err != nil {
		s.t.Fatal(err)
	}
	defer r.Body.Close()
	all, _ := io.ReadAll(r.Body)
	return r.StatusCode, string(all)
}
