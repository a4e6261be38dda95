package replay

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"strings"
	"testing"
	"testing/synctest"

	"choir.example/internal/config/yamlfile"
	"choir.example/internal/data/schemas"
	"choir.example/internal/job"
	"choir.example/internal/protocol"
	"choir.example/internal/testutil/testseed"
	"choir.example/internal/testutil/tier"
	choirv1 "choir.example/proto/choir/v1"
)

// readJob parses a schema and a job's keys, and fills in the defaults.
func readJob(t *testing.T, schema, keys string) (*schemas.Schema, *choirv1.SubmitJobRequest) {
	t.Helper()
	s, d := &schemas.Schema{}, job.Defaults()
	must(t, yamlfile.Decode("schema", []byte(schema), s))
	s.Complete()
	must(t, s.Validate())
	must(t, yamlfile.Decode("job", []byte("name: j\nmodel: j\n"+keys), &d))
	AdaptJob(&d)
	d = d.Complete(job.Basis{Schema: s.WithoutKeys(), Codec: true, Coarse: true})
	spec, err := d.Spec(s.WithoutKeys())
	must(t, err)
	spec.Protocol = protocol.Floor
	return s, &choirv1.SubmitJobRequest{Spec: spec, FitDuration: true}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// visits returns 120 rows a day. The label is yes if x is above one half, and from day 3 onwards if
// x is below one half.
func visits(days int, yes, no string) string {
	rng, text := rand.New(rand.NewPCG(1, 1)), "day,x,y\n"
	for i := range 120 * days {
		day, x, y := i/120, rng.Float64(), no
		if x > .5 == (day < 3) {
			y = yes
		}
		text += fmt.Sprintf("%d,%.3f,%s\n", day, x, y)
	}
	return text
}

func visitsSchema(label string) string {
	return "{name: visits, unit: visit, label: y, grow: true, ignore: [day], columns: [" +
		"{name: x, kind: numeric, max: 1}, {name: y, required: true, " + label + "}]}"
}

// replayVisits replays rows on two nodes from day 2, with the given job keys.
func replayVisits(t *testing.T, rows, label, keys string, feedback bool) *Result {
	t.Helper()
	schema, job := readJob(t, visitsSchema(label), keys)
	f, err := Read(Source{Name: "visits.csv", File: strings.NewReader(rows), Schema: schema,
		Time: "day", From: "2", Nodes: 2})
	must(t, err)
	r, err := Run(testseed.Context(t), f, Config{Job: job, Feedback: feedback})
	must(t, err)
	return r
}

// The rule is reversed on day 3. If nodes had already trained on that day's rows, their predictions
// for it would not be this bad.
func TestEachPeriodIsScoredBeforeItsRowsArrive(t *testing.T) {
	for _, c := range []struct {
		label, yes, no string
		feedback       bool
	}{
		{"kind: boolean", "yes", "no", false},
		{"kind: category, categories: [low, high, rare]", "high", "low", true},
		{"kind: numeric, max: 1", "1", "0", true},
	} {
		synctest.Test(t, func(t *testing.T) {
			r := replayVisits(t, visits(4, c.yes, c.no), c.label,
				"rounds: 2\nlocal: {epochs: 20, learning_rate: 0.1}", c.feedback)
			if r.FirstRows != 240 || r.Rows != 240 || len(r.Periods) != 2 || r.Runs-r.Trials != 2 ||
				r.Rounds < 7 {
				t.Fatalf("%s: %s; %s", c.label, r.Summary(), r.JobSummary())
			}
			before, after, key := r.Periods[0], r.Periods[1], r.Metric
			if math.Abs(before.Served[key]-before.First[key]) > 1e-5 ||
				!(before.Served[key] < .7*before.Baseline[key]) ||
				!(after.Served[key] > 1.5*after.Baseline[key]) {
				t.Errorf("%s: %v on day 2, and %v on day 3", c.label, before.Formatted(key),
					after.Formatted(key))
			}
			var page strings.Builder
			must(t, r.WriteHTML(&page))
			if !strings.Contains(page.String(), `<line class="tick"`) {
				t.Errorf("%s: the page marks no release", c.label)
			}
		})
	}
}

// Node certificates are valid for a week, and those of other in-process federations for a month.
func TestRowsArriveForLongerThanCertificatesLast(t *testing.T) {
	tier.Costly.Require(t)
	synctest.Test(t, func(t *testing.T) {
		r := replayVisits(t, visits(36, "yes", "no"), "kind: boolean",
			"rounds: 1\narchitecture: {name: logistic}", true)
		for _, p := range r.Periods[:len(r.Periods)-1] {
			if p.Runs == 0 || p.Failed {
				t.Errorf("day %s has %d runs: %s", p.Name, p.Runs, p.Reason)
			}
		}
		if last := r.Periods[len(r.Periods)-1]; last.Served["auc"] < .9 || last.First["auc"] > .1 {
			t.Errorf("the last day has %v, and %v with the first model", last.Served, last.First)
		}
	})
}

func TestInterruptedReplayLeavesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(testseed.Context(t))
		defer cancel()
		schema, job := readJob(t, visitsSchema("kind: boolean"), "rounds: 1")
		p, err := NewPlayer(ctx, schema, []string{"a", "b"},
			Config{Job: job, OnUpload: func(string) { cancel() }})
		must(t, err)
		rows := []Row{{"0.2", "TRUE"}, {"0.7", "FALSE"}, {"0.1", "TRUE"}, {"0.9", "FALSE"}}
		err = p.Begin(ctx, []Batch{{Rows: [][]Row{rows, rows}}})
		if !errors.Is(err, context.Canceled) {
			t.Errorf("the replay ends with %v", err)
		}
		must(t, p.Close())
		if _, err := os.Stat(p.dir); !errors.Is(err, os.ErrNotExist) {
			t.Errorf("%s is left: %v", p.dir, err)
		}
	})
}

func TestAJobThatLacksNodesSaysSo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		schema, job := readJob(t, visitsSchema("kind: boolean"), "minimum_cohort: 3")
		f, err := Read(Source{File: strings.NewReader(visits(2, "yes", "no")), Schema: schema,
			Time: "day", Nodes: 2})
		must(t, err)
		if _, err := Run(testseed.Context(t), f, Config{Job: job}); !errors.Is(err, ErrNoRelease) ||
			!strings.Contains(err.Error(), "3") {
			t.Errorf("the replay ends with %v", err)
		}
	})
}

// Two shops follow opposite rules, so only their personal models can be right.
func TestPersonalAnswersAreScored(t *testing.T) {
	tier.Long.Require(t)
	rng, text := rand.New(rand.NewPCG(1, 1)), "day,shop,x,y\n"
	for i := range 1200 {
		x := rng.Float64()
		text += fmt.Sprintf("%d,s%d,%.3f,%v\n", i/300, i%2, x, x > .5 == (i%2 == 0))
	}
	synctest.Test(t, func(t *testing.T) {
		schema, job := readJob(t, strings.Replace(visitsSchema("kind: boolean"), "day", "day, shop", 1),
			"rounds: 2")
		f, err := Read(Source{File: strings.NewReader(text), Schema: schema, Time: "day", From: "2",
			NodesBy: "shop"})
		must(t, err)
		r, err := Run(testseed.Context(t), f, Config{Job: job})
		must(t, err)
		expectMetrics(t, r.Periods[0].First, r.Periods[0].Served)
		for _, p := range r.Periods {
			if p.Served["auc"] < .95 || p.First["auc"] < .95 {
				t.Errorf("day %s has %v, and %v with the first model", p.Name, p.Served, p.First)
			}
		}
	})
}
