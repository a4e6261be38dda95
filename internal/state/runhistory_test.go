package state_test

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/consolepages"
	"choir.example/internal/present/advice"
	"choir.example/internal/present/metricfmt"
	"choir.example/internal/present/runs"
	"choir.example/internal/reasons"
	"choir.example/internal/state"
	"choir.example/internal/testutil/tier"
)

func (f *fleet) runs() []runs.Run { return runs.Of(f.before.RunStatuses(f.job(), runs.All)) }

// wantRuns checks the number, rounds, parties, metric, outcome and release of the latest runs.
func (f *fleet) wantRuns(want ...string) {
	f.Helper()
	all := runs.Of(f.before.RunStatuses(f.job(), uint32(len(want))))
	for i, row := range want {
		c := all[i].Cells()
		got := strings.Join(
			[]string{fmt.Sprint(all[i].Number), c.Rounds, c.Parties, c.Metric, c.Outcome, c.Release}, "|")
		if got != row {
			f.Errorf("got %s (%s), want %s", got, c.Reason, row)
		}
	}
}

func TestRunHistoryHasEveryOutcome(t *testing.T) {
	d := newRecurring(t, 6, "")
	d.wantRuns("1|0 of 1|||queued|")
	d.run(everybody, state.RunReleased)
	first, encoded := d.before, snap(t, d.before)
	d.good = 10
	d.beginTrial()
	d.run(everybody, state.RunLost)
	d.good = 32
	d.run(kiosks, state.RunHeld)
	d.failRound()
	d.failBetweenRounds() // no run has begun
	d.run(everybody, state.RunReleased)
	d.wake()
	d.tell(`roll_back { model: "m" version: 1 by: "otto" }`)
	d.run(everybody, state.RunOvertaken)
	d.wake()
	d.train(everybody)
	d.must(d.control("stop", 0))
	d.before = restore(t, snap(t, d.before))
	d.wantRuns("1|1|8|AUC 0.750|released|1", "2|1|8|AUC 0.250|not better|", "3|1|2|AUC 0.800|held|",
		"4||||failed|", "5|1|8|AUC 0.800|released|2", "6|1|8|AUC 0.800|overtaken|", "7|1|8||stopped|")
	all := d.runs()
	if !all[0].Time.Equal(noon) || !all[1].Trial || all[2].Trial || *all[1].FirstRound != 3 ||
		!strings.HasSuffix(all[3].Reason, "no line") || strings.Contains(all[3].Reason, "run failed") {
		t.Errorf("%+v", all)
	}
	if c, _ := runs.Chart(all); fmt.Sprint(c.Lines[0].X) != "[1 3 5 6]" {
		t.Errorf("the chart has runs %v", c.Lines[0].X)
	}
	release, _ := d.before.Release("m", 2)
	if h := metricfmt.StandingOf(d.before.Standing(release)).Headline; h.String() !=
		all[4].Result.String() {
		t.Errorf("the run has %v, and its release %v", all[4].Result, h)
	}
	d.must(d.control("continue", 0))
	d.wantRuns("7|1 of 1|8||running|")
	d.run(everybody, state.RunReleased)
	d.must(d.control("stop", 0))
	d.wantRuns("7|1|8|AUC 0.800|released|4")
	if snap(t, first) != encoded || d.job().History[1].Rejected.Evaluation.Positives != nil {
		t.Error("an old state changed, or histograms were kept")
	}
}

func TestRunHistoryStartsFromTheReleasesOfVersion5(t *testing.T) {
	for _, midRun := range []bool{false, true} {
		d := newRecurring(t, 5, "")
		d.run(everybody, state.RunReleased)
		d.run(everybody, state.RunReleased)
		d.wantRuns("1||8|AUC 0.750|released|1", "2|1|8|AUC 0.750|released|2")
		if midRun {
			d.wake()
			d.train(everybody)
		}
		if strings.Contains(snap(t, d.before), `"History"`) {
			t.Error("older coordinators would not read the snapshot")
		}
		d.adopt(6)
		d.run(everybody, state.RunReleased)
		d.wantRuns("3|1|8|AUC 0.750|released|3")
		if all := d.runs(); all[0].Release != 1 || all[1].Release != 2 || *all[2].FirstRound != 5 {
			t.Errorf("%+v", all)
		}
	}
}

func TestRunHistoryOfAPrivateRunThatResumesAndIsUpdated(t *testing.T) {
	s, e := stateAt(t, "groups", "enrolled")
	d := &recurring{fleet: &fleet{t, telling{e, s}, "ada"}, now: noon.UnixMilli()}
	d.adopt(6)
	d.tell(`submit_job { `+windowedJob+` }`, 2, given)
	d.trainPrivately()
	d.failRound()
	d.wantRuns("1|1|8||failed|")
	d.wake()
	d.wantRuns("1|1 of 2|8||running|")
	d.tell(`submit_job { update: true terms: %s `+windowedJob+` }`, quoted(d.job().Terms[:]), 3, given)
	d.must(d.control("stop", 0))
	d.must(d.control("continue", 0))
	d.must(d.beginUpdate())
	d.wake()
	d.wantRuns("1|1|8||stopped|", "2|0 of 2|||running|")
}

func TestRunHistoryIsBounded(t *testing.T) {
	tier.Long.Require(t)
	d := newRecurring(t, 6, "")
	d.run(everybody, state.RunReleased)
	for range 1005 {
		d.wake()
		d.tell(`end_job { job: "j" state: "failed" reason: "%s" term: 1 time_ms: %d }`,
			strings.Repeat("店", 1000), d.now)
	}
	if all := d.runs(); len(all) != 1000 || all[0].Number != 7 || len(snap(t, d.before)) > 800_000 {
		t.Errorf("%d runs from %d, in %d bytes", len(all), all[0].Number, len(snap(t, d.before)))
	}
}

// crowded is a console's source whose job excludes 5,000 nodes, and names them all.
type crowded struct {
	consolepages.Source
	s *state.State
}

func (c crowded) State(context.Context) (*state.State, error) { return c.s, nil }

func (crowded) Waiting(context.Context, string) (*reasons.Reason, map[string]*reasons.Reason) {
	out := map[string]*reasons.Reason{}
	for i := range 5000 {
		out[fmt.Sprint("shop-", i)] = reasons.Plain(fmt.Sprint("the node has only ", i, " rows"))
	}
	return reasons.Plain("waits for " + strings.Repeat("another-shop, ", 5000)), out
}

func (crowded) Fit(context.Context, *state.State, *state.Job) []advice.Text {
	return slices.Repeat(advice.Prose("column price of a node is an outlier"), 5000)
}

// yearOfRuns returns a job that has run on 365 days.
func yearOfRuns(t *testing.T) *recurring {
	d := newRecurring(t, 6, "keep_models: 1")
	for i := range 365 {
		d.good = 26 + i/40 + i%3
		switch i % 30 {
		case 23:
			d.failRound()
		case 26:
			d.run(kiosks, state.RunHeld)
		case 29:
			d.good = 20
			d.run(everybody, state.RunLost)
		default:
			d.run(everybody, state.RunReleased)
		}
	}
	return d
}

func TestRunHistoryOfAYearFitsOnSmallPages(t *testing.T) {
	tier.Long.Require(t)
	console := consolepages.New("ada", crowded{s: yearOfRuns(t).before}, slog.New(slog.DiscardHandler))
	for path, want := range map[string]string{
		"/jobs": ">Run 365<", "/jobs/j": "5\u202f000 nodes are excluded", "/jobs/j?from=360": ">Run 1<",
		"/jobs/j?excluded=4995": ">shop-999<", "/jobs/j/runs/365": "8 of 8",
		"/jobs/j/runs/2": "had rounds 3 to 4. Only the", "/jobs/j/runs/366": "Not found",
	} {
		w := httptest.NewRecorder()
		console.ServeHTTP(w, httptest.NewRequest(http.MethodGet, path, nil))
		page := w.Body.Bytes()
		if !bytes.Contains(page, []byte(want)) || len(page) > 30_000 ||
			bytes.Count(page, []byte("<tr>")) > 20 {
			t.Errorf("%s has %d bytes, and should say %q: %.5000s", path, len(page), want, page)
		}
	}
}
