package jobfile

import (
	"bytes"
	"fmt"
	"io"
	"strings"
	"testing"

	"choir.example/internal/job/jobspec"
	"choir.example/internal/testutil/adapterfile"
	"choir.example/model"
)

func readAdapterJob(t *testing.T, alpha int, keys string) (*Submission, error) {
	return Read(jobFile(t, fmt.Sprintf("architecture: {name: external, model: %q%s\n",
		adapterfile.Write(t, alpha), keys)), Overrides{}, io.Discard)
}

// Where a job cannot have an adapter's description,
// it is the same job as one from a file without it.
func TestWhenAJobDescribesItsAdapter(t *testing.T) {
	plain, err := readAdapterJob(t, 0, "}")
	described, again := readAdapterJob(t, 8, "}")
	if err != nil || again != nil {
		t.Fatal(err, again)
	}
	without, _ := jobspec.Settings(plain.Spec)
	with, _ := jobspec.Settings(described.Spec)
	for _, c := range []struct {
		keys string
		to   federation
		note string
	}{
		{"}", current, ""},
		{"}\nstart: j", federation{release: with}, ""},
		{"}\nstart: j", federation{release: without}, "the job's starting release"},
	} {
		var stderr strings.Builder
		s, err := readAdapterJob(t, 8, c.keys)
		if err == nil {
			err = s.inheritRelease(t.Context(), c.to, &stderr)
		}
		if err != nil {
			t.Fatalf("%q: %v", c.keys, err)
		}
		kept, want := c.note == "", plain.Model
		if kept {
			want = described.Model
		}
		if strings.Contains(stderr.String(), "configuration and base because "+c.note) == kept ||
			strings.Contains(string(s.Spec.Algorithm), with.Architecture.Layers[0].Name) != kept ||
			c.to.release == nil && !bytes.Equal(s.Model, want) {
			t.Errorf("%q to %+v: protocol %d; %s", c.keys, c.to, s.Spec.Protocol, &stderr)
		}
	}
	m, err := model.DecodeAny(described.Model)
	if err != nil || !bytes.HasPrefix(m.External.Adapter, []byte(`{"config":{"base_model`)) ||
		bytes.Contains(plain.Model, []byte("adapter")) {
		t.Errorf("%v; with a description: %q; without: %q", err, described.Model, plain.Model)
	}

	var stderr strings.Builder
	err = described.resolveUpdate(t.Context(), current, statusOf(plain), &stderr)
	if err != nil || !bytes.Equal(described.Spec.Algorithm, plain.Spec.Algorithm) ||
		!strings.Contains(stderr.String(), "submitted without it") {
		t.Errorf("update of a job without a description: %v; %s", err, &stderr)
	}
}

func TestPatternsForAbsentTensors(t *testing.T) {
	for keys, want := range map[string]string{
		"frozen: [base.*]":   "",
		"frozen: [head.w]":   "",
		"personal: [lora.b]": "",
		"frozen: [bsae.*]":   "matches no tensor",
		"personal: [base.*]": "matches the frozen tensor base.w",
		"personal: [head.*]": "matches the frozen tensor base.w",
		"personal: ['*b*']":  "",
	} {
		_, err := readAdapterJob(t, 8, ", "+keys+"}")
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", keys, err)
		}
	}
}
