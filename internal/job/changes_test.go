package job

import (
	"testing"
	"time"

	"choir.example/fedavg"
	"choir.example/internal/data/schemas"
	"choir.example/internal/job/jobspec"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/protobuf/proto"
)

func TestNarrows(t *testing.T) {
	schema := func(low, high float64, values ...string) *schemas.Schema {
		return &schemas.Schema{Columns: []schemas.Column{{Name: "x", Kind: schemas.Numeric, Min: low,
			Max: high},
			{Name: "c", Kind: schemas.Category, Categories: values}}}
	}
	for want, now := range map[string]*schemas.Schema{
		"":                                schema(0, 10, "c", "b", "a"),
		"values of c (a)":                 schema(1, 9, "b", "c"),
		"part of the range of x (1 to 9)": schema(2, 10, "a", "b"),
		"column x, column c":              {},
	} {
		if got := SchemaRemovals(schema(1, 9, "a", "b"), now); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}

func TestChangesOfKeysThatAFileLeftOut(t *testing.T) {
	algorithm := func(epochs int) []byte {
		var s fedavg.Settings
		s.Local.Epochs = epochs
		encoded, err := jobspec.Encode(&s)
		if err != nil {
			t.Fatal(err)
		}
		return encoded
	}
	was := &choirv1.JobSpec{DurationMs: 30_000, LongestMs: uint64(2 * time.Hour / time.Millisecond),
		Algorithm: algorithm(0)}
	now := proto.CloneOf(was)
	now.DurationMs, now.LongestMs, now.Algorithm = 1000, 0, algorithm(2)
	all, err := Changes(was, now)
	if err != nil || len(all) != 2 || all[0].How != "from the default (1) to 2" ||
		all[1].How != "from up to 2h0m0s to 1s" {
		t.Errorf("%v, %v", all, err)
	}
}

func TestABacktestIsForOneHorizon(t *testing.T) {
	digest := func(horizon string) string {
		return InputsDigest(&schemas.Schema{Label: "y",
			Columns: []schemas.Column{{Name: "y", Kind: schemas.Boolean}},
			History: &schemas.History{By: []string{"node"}, Horizon: horizon, Step: "1d"}})
	}
	if digest("1d") != digest("24h") || digest("1d") == digest("7d") {
		t.Error(digest("1d"), digest("24h"), digest("7d"))
	}
}

func TestABacktestIsForItsTotalsAndPlans(t *testing.T) {
	seen := map[string]bool{}
	for _, h := range []schemas.History{{}, {Totals: true}, {Totals: true, Plans: []string{"x"}}} {
		h.By = []string{"node"}
		seen[InputsDigest(&schemas.Schema{Label: "y", History: &h,
			Columns: []schemas.Column{{Name: "y", Kind: schemas.Numeric}}})] = true
	}
	if len(seen) != 3 {
		t.Error(seen)
	}
}
