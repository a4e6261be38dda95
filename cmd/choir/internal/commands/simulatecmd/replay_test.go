package simulatecmd

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/rowsfile"
	"choir.example/cmd/choir/internal/workflow/replay"
	"choir.example/internal/testutil/testseed"
	"choir.example/internal/testutil/tier"
)

func TestAReplayWarnsOfMiscalibration(t *testing.T) {
	for ratio, warns := range map[float64]bool{.25: true, 1.1: false} {
		r := &replay.Result{Periods: []*replay.Period{{}}}
		r.Served = replay.Metrics{"mean_ratio": ratio}
		var out strings.Builder
		err := printReplay(&out, r)
		if err != nil || strings.Contains(out.String(), "times the mean label") != warns {
			t.Errorf("ratio %v: want a warning %v in %s: %v", ratio, warns, &out, err)
		}
	}
}

func TestAPrivateJobShowsItsCalibration(t *testing.T) {
	tier.Long.Require(t)
	rng, rows := rand.New(rand.NewPCG(1, 1)), "id,day,x,y\n"
	for i := range 360 {
		x := rng.Float64()
		rows += fmt.Sprintf("%d,%d,%.3f,%v\n", 1+i, i/120, x, x > .5)
	}
	const schema = `{name: visits, unit: visit, label: y, ignore: [day], columns: [
		{name: id, key: true}, {name: x, kind: numeric, max: 1},
		{name: y, required: true, kind: boolean}]}`
	const private = "privacy: {protect: example, epsilon: 8}\nwindow: 30d\nvalidation: rows.csv"
	for keys, want := range map[string]bool{private: true, "": false} {
		dir := t.TempDir()
		for name, text := range map[string]string{"rows.csv": rows, "schema.yaml": schema,
			"job.yaml": "name: j\nschema: schema.yaml\nrounds: 2\n" + keys} {
			if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		var r *replay.Result
		synctest.Test(t, func(t *testing.T) { r = replayFolder(t, dir) })
		var table, page strings.Builder
		text, err := json.Marshal(r)
		if err := errors.Join(err, printReplay(&table, r), r.WriteHTML(&page)); err != nil {
			t.Fatal(err)
		}
		// Three sources of predictions each appear twice: in the summary and in the only period.
		if n := strings.Count(string(text), `"mean_ratio":`); want && n != 6 || !want && n != 0 {
			t.Errorf("private %v: %s", want, text)
		}
		for _, shown := range []string{table.String(), page.String()} {
			if strings.Contains(strings.ToLower(shown), "mean answer over mean label") != want ||
				want && !strings.Contains(shown, r.Formatted("mean_ratio")[0]) {
				t.Errorf("private %v: %s", want, shown)
			}
		}
	}
}

// replayFolder replays a directory's rows.csv with its job.yaml, on two nodes, starting from day 2.
func replayFolder(t *testing.T, dir string) *replay.Result {
	t.Helper()
	c := &replayCommand{File: filepath.Join(dir, "rows.csv"), Job: filepath.Join(dir, "job.yaml"),
		DraftFlags: rowsfile.DraftFlags{Time: "day"}, From: "2", Nodes: new(2)}
	quiet := &cli.Terminal{Out: io.Discard, Err: io.Discard}
	out := rowsfile.NewOutput(c.File, filepath.Join(dir, "out"), "", false)
	file, err := c.read(quiet, out)
	if err != nil {
		t.Fatal(err)
	}
	job, err := c.job(quiet, out)
	if err != nil {
		t.Fatal(err)
	}
	r, err := c.play(testseed.Context(t), quiet, file, job)
	if err != nil {
		t.Fatal(err)
	}
	return r
}
