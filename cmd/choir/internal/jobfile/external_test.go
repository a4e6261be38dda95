package jobfile

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"choir.example/fedavg"
	"choir.example/internal/job"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/testutil/python"
	"choir.example/internal/testutil/tier"
	"choir.example/model"
)

func TestSharedStatisticsNeedAPlainMean(t *testing.T) {
	tier.Programs.Require(t)
	_, start := python.Trainer(t, t.TempDir(), "json", `import choir
choir.serve({"a": [1], "n.running_mean": [0, 0], "n.running_var": [1, 1], "w": [1],
             "x/moving_variance:0": [1]})`)
	for i, c := range []struct {
		change  func(*job.Description)
		apart   bool
		refused string
	}{
		{func(*job.Description) {}, false, ""},
		{func(j *job.Description) { j.Privacy.Clip, j.Compression.Bits = 9, 16 }, false, ""},
		{func(j *job.Description) { j.Strategy.Name = "fedadam" }, true, ""},
		{func(j *job.Description) { j.Strategy.ServerRate = .5 }, true, ""},
		{func(j *job.Description) { j.Compression.Range = .1 }, true, ""},
		{func(j *job.Description) { j.Compression.Bits = 8 }, true, ""},
		{func(j *job.Description) { j.Privacy.Clip, j.Strategy.Name = 1, "fedavgm" }, false, "privacy: clip"},
		{func(j *job.Description) { j.Strategy.Name = "fedbuff" }, false, "strategy: name"},
	} {
		for _, personal := range [][]string{nil, {"*.running_*", "x*"}} {
			j := &job.Description{}
			j.Architecture = model.Architecture{Name: "external", Model: start, Personal: personal}
			c.change(j)
			_, err := (&source{path: "job.yaml"}).readExternal(j, io.Discard)
			refused := c.refused != "" && personal == nil
			if (err != nil) != refused || refused && !strings.Contains(err.Error(), c.refused) {
				t.Errorf("case %d with personal %v: %v", i, personal, err)
			}
			var want []model.Range
			if c.apart && personal == nil {
				want = []model.Range{{From: 1, To: 5}, {From: 6, To: 7}}
			}
			if !slices.Equal(j.Running, want) {
				t.Errorf("case %d with personal %v: %v", i, personal, j.Running)
			}
		}
	}
}

// An external job gets variants unless something prevents it, such as frozen tensors.
// In that case a note gives the reason.
func TestWhenAnExternalJobHasVariants(t *testing.T) {
	start, err := filepath.Abs("../../../../model/testdata/trainer/line.safetensors")
	schema, again := filepath.Abs("../../testdata/onnx/bought.yaml")
	if err != nil || again != nil {
		t.Fatal(err, again)
	}
	for _, c := range []struct {
		keys string
		to   federation
		note string
	}{
		{"}", current, ""},
		{"}\nstart: j", federation{release: &fedavg.Settings{}, variants: 4}, ""},
		{"}\nstart: j", federation{release: &fedavg.Settings{}, variants: 1},
			"starting release has no such variants"},
		{", frozen: [fc.bias]}", current, "frozen tensors"},
	} {
		path := filepath.Join(t.TempDir(), "job.yaml")
		text := fmt.Sprintf("name: j\nschema: %q\narchitecture: {name: external, model: %q%s\n",
			schema, start, c.keys) + noCodec
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		var stderr strings.Builder
		s, err := Read(path, Overrides{}, &stderr)
		if err == nil {
			err = s.inheritRelease(t.Context(), c.to, &stderr)
		}
		if err != nil {
			t.Fatalf("%q: %v", c.keys, err)
		}
		notes := stderr.String()
		variants := 4
		if c.note != "" {
			variants = 1
		}
		if got := jobspec.Variants(s.Spec); len(got) != variants ||
			!strings.Contains(notes, c.note) || (notes == "") != (c.note == "") {
			t.Errorf("%q to %+v: %v in protocol %d; %s", c.keys, c.to, got, s.Spec.Protocol, &stderr)
		}
	}
}
