package jobfile

import (
	"slices"
	"strings"
	"testing"

	"choir.example/internal/job/jobspec"
	"choir.example/internal/leaf/protocol"
	"choir.example/internal/leaf/python"
	"choir.example/model"
)

func TestSharedStatisticsNeedAPlainMean(t *testing.T) {
	_, start := python.Trainer(t, t.TempDir(), "json", `import choir
choir.serve({"a": [1], "n.running_mean": [0, 0], "n.running_var": [1, 1], "w": [1],
             "x/moving_variance:0": [1]})`)
	for i, c := range []struct {
		change  func(*File)
		apart   bool
		refused string
	}{
		{func(*File) {}, false, ""},
		{func(j *File) { j.Privacy.Clip, j.Compression.Bits = 9, 16 }, false, ""},
		{func(j *File) { j.Strategy.Name = "fedadam" }, true, ""},
		{func(j *File) { j.Strategy.ServerRate = .5 }, true, ""},
		{func(j *File) { j.Compression.Range = .1 }, true, ""},
		{func(j *File) { j.Compression.Bits = 8 }, true, ""},
		{func(j *File) { j.Privacy.Clip, j.Strategy.Name = 1, "fedavgm" }, false, "privacy: clip"},
		{func(j *File) { j.Strategy.Name = "fedbuff" }, false, "strategy: name"},
	} {
		for _, personal := range [][]string{nil, {"*.running_*", "x*"}} {
			j := &File{}
			j.Architecture = model.Architecture{Name: "external", Model: start, Personal: personal}
			c.change(j)
			_, err := j.readExternal("job.yaml", nil)
			refused := c.refused != "" && personal == nil
			if (err != nil) != refused || refused && !strings.Contains(err.Error(), c.refused) {
				t.Errorf("case %d with personal %v: %v", i, personal, err)
			}
			want, needs := []model.Range(nil), uint32(protocol.V2)
			if c.apart && personal == nil {
				want, needs = []model.Range{{From: 1, To: 5}, {From: 6, To: 7}}, protocol.V3
			}
			if got := jobspec.Needs(&j.Settings); !slices.Equal(j.Running, want) || got != needs {
				t.Errorf("case %d with personal %v: %v in protocol %d", i, personal, j.Running, got)
			}
		}
	}
}
