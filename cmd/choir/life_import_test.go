package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/internal/encoding/raw"
	"choir.example/internal/testutil/slowline"
	"choir.example/internal/testutil/tier"
	"choir.example/model"
)

// pushONNX pushes a graph exported from PyTorch. The graph has one output, so it suits boolean and
// numeric labels.
func (l *life) pushONNX() bool {
	if l.kind.delayed || l.kind.metric != "auc" && l.kind.metric != "rmse" {
		return false
	}
	job, text := lifeJob{growth: l.growth()}, ""
	job.public, text = l.drawRows(100, job.growth, false)
	return l.pushAs(job, fmt.Sprintf(
		"testdata/onnx/orders.onnx --as-is --schema ./schema-%d.yaml --validation %s",
		job.growth, l.write("public.csv", "%s", text)))
}

// submitFrozen continues training from the newest release with its first trainable layer frozen.
// That layer must stay identical, bit for bit.
func (l *life) submitFrozen() bool {
	r := l.last(lifeRelease.isLive)
	first := l.modelOf("model pull m --variant float32 --version %d", r.Version)
	if first == nil || l.kind.baskets {
		return false
	}
	layers := first.Network.Layers()
	i := slices.IndexFunc(layers, func(l model.LayerInfo) bool { return l.Parameters > 0 && l.Kind != "scale" })
	if !l.submitAs(l.jobName(), l.jobs[r.Job].growth,
		fmt.Sprintf("start: m@%d\nrounds: 2\narchitecture: {frozen: [%s]}%s", r.Version, layers[i].Name,
			pick(l, "", "\ncompression: {codec: adaptive}", "\nprivacy: {updates: masked}"))) {
		return false
	}
	l.settle()
	if last := l.modelOf("job model %s", l.jobName()); last != nil {
		if same, _ := compareLayers(first, last); !slices.Contains(same, layers[i].Name) {
			l.failf(ruleWorks, "frozen layer %s has changed", layers[i].Name)
		}
	}
	return true
}

// modelOf returns the model that a command writes, or nil if the command fails.
func (l *life) modelOf(command string, of any) *model.Model {
	if _, ok := l.try(command+" --to ./seen.safetensors --force", of); !ok {
		return nil
	}
	file, err := os.ReadFile(l.path("seen.safetensors"))
	l.must(err)
	m, err := model.DecodeAny(file)
	l.must(err)
	return m
}

// compareLayers returns the layers whose parameters are bit-identical in two models, and the layers
// that differ.
func compareLayers(a, b *model.Model) (same, changed []string) {
	x, y := raw.Bytes(a.Params), raw.Bytes(b.Params)
	for _, l := range a.Network.Layers() {
		n := 4 * l.Parameters
		if n > 0 && bytes.Equal(x[:n], y[:n]) {
			same = append(same, l.Name)
		} else if n > 0 {
			changed = append(changed, l.Name)
		}
		x, y = x[n:], y[n:]
	}
	return same, changed
}

// withImportedModel calls f with a federation whose release 1 is an imported graph.
func withImportedModel(t *testing.T, f func(l *life)) {
	synctest.Test(t, func(t *testing.T) {
		l := newLife(t, 0)
		defer l.end()
		if fault := faultOf(func() {
			l.found()
			if !l.pushONNX() {
				l.failf(ruleWorks, "the push is refused")
			}
			l.settle()
			f(l)
			l.checkLog()
		}); fault != nil {
			t.Fatalf("%s\n%s", fault.text, strings.Join(l.story, "\n"))
		}
	})
}

// trainOn runs a job until its release. It returns the layers that differ from the previous
// release, and the gain in AUC over the imported model on new rows.
func (l *life) trainOn(name string, from int, keys string) (changed string, gain float64) {
	releases, public := len(l.releases), []*rawRow(nil)
	if strings.Contains(keys, "protect") { // nodes do not evaluate a private job's model
		var text string
		public, text = l.drawRows(100, 0, false)
		keys += "\nvalidation: " + l.write("public.csv", "%s", text)
	}
	if !l.submitAs(name, 0, fmt.Sprintf("start: m@%d\n%s", from, keys)) {
		l.failf(ruleWorks, "job %s is refused", name)
	}
	job := l.jobs[name]
	job.public = public
	l.jobs[name] = job
	l.settle()
	if len(l.releases) == releases || !l.releases[releases].isPublished() {
		l.failf(ruleWorks, "job %s has released nothing: %v", name, l.states[name])
	}
	const pull = "model pull m --variant float32 --version %d"
	last := l.modelOf(pull, releases+1)
	_, layers := compareLayers(l.modelOf(pull, from), last)
	rows, _ := l.drawRows(1000, 0, false)
	return strings.Join(layers, " "), aucOf(last, rows) - aucOf(l.modelOf(pull, 1), rows)
}

// aucOf returns the AUC of a model that takes the raw values of orders as input.
func aucOf(m *model.Model, rows []*rawRow) float64 {
	var answers []servedAnswer
	for _, r := range rows {
		out := []float32{0}
		m.Predictor().Predict([]float32{float32(r.x), float32(r.z), float32(r.way[1] - '0')}, out)
		answers = append(answers, servedAnswer{"probability": {float64(out[0])}})
	}
	return pairsInOrder(rows, answers)
}

func TestImportedModelTrainsOn(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	const (
		all, body = "body.0 body.3 head", "architecture: {frozen: [body.*]}\n"
		private   = `protect: example, user: "", epsilon: 8, sample_rate: 0.1`
	)
	withImportedModel(t, func(l *life) {
		for i, c := range []struct {
			from          int
			keys, changed string
		}{
			{1, "rounds: 4", all},
			{1, body + "rounds: 4", "head"},
			{3, "rounds: 1", "head"}, // inherits the frozen layers
			{3, "architecture: {frozen: []}\nrounds: 3", all},
			{1, "architecture: {frozen: [body.3]}\nrounds: 3\nprivacy: {updates: masked}\n" +
				"compression: {codec: adaptive}", "body.0 head"},
			{1, "rounds: 2\nprivacy: {" + private + "}", all},
			{1, body + "rounds: 3\nprivacy: {updates: masked, noise: shared, " + private + "}", "head"},
		} {
			changed, gain := l.trainOn(fmt.Sprint("j", i), c.from, c.keys)
			minimum := 0.0
			// the noise is not seeded, so only check that the model is not ruined
			if strings.Contains(c.keys, "protect") {
				minimum = -.02
			}
			t.Logf("%q gains %.3f", c.keys, gain)
			if changed != c.changed || !(gain > minimum) {
				t.Errorf("%q changes %s, want %s and a gain above %v", c.keys, changed, c.changed, minimum)
			}
		}
		for pattern, want := range map[string]string{"'*'": "leaves no layer to train",
			"features.*": "matches no layer with parameters; the layers with parameters are " +
				"standardise1, body.0,"} {
			l.writeJobFile("name: no\nschema: schema-0.yaml\nstart: m\narchitecture: {frozen: [%s]}",
				pattern)
			if _, messages, ok := l.command("job submit ./job.yaml"); ok || !strings.Contains(messages, want) {
				t.Errorf("frozen %s: %s, want %s", pattern, messages, want)
			}
		}
	})
}

// A job with default settings stops early by itself. Its frozen layers cross a slow connection only
// once, not in every round.
func TestFrozenLayersSpareASlowLine(t *testing.T) {
	tier.Costly.Require(t)
	t.Parallel()
	withImportedModel(t, func(l *life) {
		line := &l.shops[0].line
		line.Set(slowline.Shape{Up: 256, Down: 1024, RoundTrip: 300 * time.Millisecond})
		changed, gain := l.trainOn("j", 1, "architecture: {frozen: [body.*]}")
		var job struct{ Round int }
		l.must(json.Unmarshal([]byte(l.choir("job show j -o json")), &job))
		body, traffic := 4*l.modelOf("model pull m --variant float32 --version %d", 2).Network.Frozen(), line.Traffic()
		t.Logf("%d rounds gain %.3f with %+v; the body has %d bytes", job.Round, gain, traffic, body)
		if changed != "head" || gain < .01 || job.Round < 10 ||
			// the frozen layers are also downloaded once as part of the int8 candidate
			max(traffic.Up, traffic.Down-2*body) > job.Round*body/8 {
			t.Errorf("layers %s have changed; want a better head, for a small part of the bytes", changed)
		}
	})
}
