package jobfile

import (
	"strings"
	"testing"

	"choir.example/internal/python"
	"choir.example/model"
)

func TestSharedStatisticsNeedAPlainMean(t *testing.T) {
	_, start := python.Trainer(t, t.TempDir(), "json",
		`import choir; choir.serve({"w": [1], "norm.running_var": [1]})`)
	for key, change := range map[string]func(*File){
		"strategy: name":        func(j *File) { j.Strategy.Name = "fedadam" },
		"strategy: server_rate": func(j *File) { j.Strategy.ServerRate = 2 },
		"compression: range":    func(j *File) { j.Compression.Range = .1 },
		"":                      func(*File) {},
	} {
		for _, personal := range [][]string{nil, {"*.running_*"}} {
			j := &File{}
			j.Architecture = model.Architecture{Name: "external", Model: start, Personal: personal}
			change(j)
			_, err := j.readExternal("job.yaml", nil)
			refused := key != "" && personal == nil
			if (err != nil) != refused || refused && !strings.Contains(err.Error(), key) {
				t.Errorf("%q with personal %v: %v", key, personal, err)
			}
		}
	}
}
