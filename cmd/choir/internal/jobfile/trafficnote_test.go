package jobfile

import (
	"io"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/encoding/raw"
	"choir.example/internal/encoding/safetensors"
)

func TestTheTrafficNoteCountsExactMatrices(t *testing.T) {
	even := raw.Bytes(slices.Repeat([]float32{1, -1}, 500_000))
	for _, c := range []struct {
		updates string
		first   []byte
		want    string
	}{
		{"plain", even, ""},
		{"masked", even, ""},
		{"plain", make([]byte, len(even)), "download 4.22 MB and upload 3.25 MB"},
		{"masked", make([]byte, len(even)), "download 4.22 MB and upload 14.8 MB"},
	} {
		file, err := safetensors.Encode("", []safetensors.Tensor{
			{Name: "a", DType: "F32", Shape: []int{1000, 1000}, Body: c.first},
			{Name: "b", DType: "F32", Shape: []int{1000, 1000}, Body: even},
		})
		if err != nil {
			t.Fatal(err)
		}
		dir := t.TempDir()
		write(t, filepath.Join(dir, "start.safetensors"), string(file))
		path := filepath.Join(dir, "job.yaml")
		write(t, path, "name: job\nrounds: 3\nprivacy: {updates: "+c.updates+"}\n"+external+"\n")
		s, err := Read(path, Overrides{}, io.Discard)
		if err == nil {
			err = s.inheritRelease(t.Context(), current, io.Discard)
		}
		if err != nil {
			t.Fatal(err)
		}
		_, caveat, _ := strings.Cut(s.TrafficNote(), "; but ")
		if !strings.Contains(caveat, c.want) || c.want == "" && caveat != "" {
			t.Errorf("%s: expected %q in %q", c.updates, c.want, s.TrafficNote())
		}
	}
}
