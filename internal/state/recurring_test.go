package state_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"
)

const day = 24 * time.Hour

// recurring is a fleet whose job j trains one unmasked round each day.
type recurring struct {
	*fleet
	now    int64  // the leader's clock
	idle   string // nodes without validation rows
	plan   string // plan of the next runs
	review string // review of the new model in the next runs; empty for none
	good   int    // number of good examples of the new model; the served model has 20
	// metrics and decision are what a leader adds from protocol 8 on to each evaluation, and to the
	// command that closes a training round.
	metrics, decision string
}

func newRecurring(t *testing.T, protocol int, settings string) *recurring {
	s, e := stateAt(t, "groups", "enrolled")
	d := &recurring{fleet: &fleet{t, telling{e, s}, "ada"}, now: noon.UnixMilli(), good: 30}
	d.adopt(protocol)
	d.tell(`submit_job { spec { name: "j" model: "m" minimum_cohort: 2 protocol: 3 every_ms: %d
		every_rounds: 1 %s } prices {} reads {} by: "otto" time_ms: 1 }`, day.Milliseconds(), settings)
	t.Cleanup(func() {
		if err := (&founders{root: theRoot()}).audit(d.before.Log); err != nil {
			t.Errorf("the records are no lawful history: %v", err)
		}
		restore(t, snap(t, d.before))
	})
	return d
}

func (f *fleet) adopt(protocol int) {
	if uint32(protocol) > f.before.Speaks() {
		f.tell(`adopt_protocol { version: %d voters: %d }`, protocol, f.before.RosterVersion())
	}
}

// wake starts the next run at its due time, if the job is waiting for one.
func (d *recurring) wake() {
	d.Helper()
	if d.job().Wakes == 0 {
		return
	}
	d.now = max(d.now, d.job().Wakes)
	d.again(d.plan)
}

func (d *recurring) beginTrial() { d.Helper(); d.again(`plan { trial: true }`) }

func (d *recurring) again(plan string) {
	d.Helper()
	baseline := ""
	if r, ok := d.before.Newest("m"); ok {
		baseline = fmt.Sprintf(`baseline { version: %d comparable: true start: %s
			statistics: @statistics }`, r.Version, quoted(r.Variants[0].Blob[:]))
	}
	d.tell(`control_job { job: "j" action: "again" time_ms: %d term: 1 %s %s }`, d.now, baseline,
		plan)
}

// begin opens the next round for the available nodes.
func (d *recurring) begin(available string) *state.Round {
	d.Helper()
	j := d.job()
	key, kind, ok := j.Next(j.MustSpec())
	if !ok {
		d.Fatalf("no next round: %s, %s", j.Shown(), j.Reason)
	}
	var present []bool
	for _, node := range d.before.NodeNames() {
		present = append(present, strings.Contains(available, node))
	}
	c := &choirv1.OpenRound{Key: key, Kind: kind, Seed: d.index, Roster: d.before.Roster, Term: 1,
		Available: state.Bitmap(present), TimeMs: d.now}
	switch kind {
	case choirv1.RoundKind_ROUND_KIND_TRAIN:
		c.Model = j.Model[:]
	case choirv1.RoundKind_ROUND_KIND_EVALUATE:
		c.Candidates = [][]byte{j.Model[:]}
		if !j.Served.IsZero() {
			c.Candidates = append(c.Candidates, j.Served[:])
		}
		if d.review != "" {
			c.Reviewed = []uint32{0, 1}
		}
	}
	data, err := state.Encode(&choirv1.Command{Body: &choirv1.Command_OpenRound{OpenRound: c}})
	d.must(err)
	d.must(d.apply(data))
	return d.job().Current()
}

// train runs the next round. Each evaluation has 100 rows.
func (d *recurring) train(available string) {
	d.Helper()
	d.tell(`close_round { KEY sum: @sum %s }`, d.collect(available))
}

// collect runs the next round up to its charge, and returns the results with which it would close.
func (d *recurring) collect(available string) string {
	d.Helper()
	r := d.begin(available)
	nodes, measuring := r.Cohort[:r.Goal], 0
	for _, node := range nodes {
		if !strings.Contains(d.idle, node) {
			measuring++
		}
	}
	d.must(d.send(strings.Join(nodes, "")))
	d.tell(`cut_round { KEY }`)
	d.tell(`charge { KEY mechanism: %q }`, state.Mechanism(d.job().MustSpec()))
	evaluation := func(good int) string {
		if measuring == 0 {
			return fmt.Sprintf("evaluations { updates: %d } ", len(nodes))
		}
		return fmt.Sprintf("evaluations { updates: %d $eval(%d; 700×%d 200×%d; 300×60) %s } ",
			len(nodes), measuring, good, 40-good, d.metrics)
	}
	results := evaluation(d.good)
	switch {
	case r.Kind == choirv1.RoundKind_ROUND_KIND_STATISTICS:
		results = "model: @model-0 statistics: @statistics"
	case r.Kind == choirv1.RoundKind_ROUND_KIND_TRAIN:
		results += fmt.Sprintf("model: @model-%d %s", r.Number, d.decision)
	case len(r.Candidates) > 1:
		results += evaluation(20) + d.review
	}
	return results
}

// run performs a whole run with the available nodes. It checks the outcome, and that the reason
// contains the given texts.
func (d *recurring) run(available, outcome string, reasons ...string) {
	d.Helper()
	d.wake()
	for range 3 {
		if _, _, more := d.job().Next(d.job().MustSpec()); more {
			d.train(available)
		}
	}
	j := d.job()
	d.tell(`publish_release { job: "j" round: %d term: 1 time_ms: %d evaluation { job: "j" round: %d
		attempt: %d } variants { name: "float32" blob: @model-%[1]d bytes: 9 } }`, j.Trained, d.now,
		j.Current().Number, j.Current().Attempt)
	newest, _ := d.before.Newest("m")
	released := newest.Round == j.Trained
	if got := d.job().Ending.Outcome; got != outcome && d.before.Speaks() >= 4 ||
		released != (outcome == state.RunReleased) {
		d.Fatalf("the run of %s is %s, want %s: %s", available, got, outcome, d.job().Reason)
	}
	for _, reason := range reasons {
		d.wantEnd(state.JobRunning, reason)
	}
}

func (d *recurring) after(t time.Duration) { d.now += t.Milliseconds() }

func (d *recurring) revoke(nodes string) {
	for _, node := range nodes {
		d.tell(`revoke_node { name: "%c" }`, node)
	}
}

func (d *recurring) wantPause(want time.Duration) {
	d.Helper()
	if got := time.Duration(d.job().Wakes-d.now) * time.Millisecond; got != want {
		d.Fatalf("it rests for %v, want %v: %s", got, want, d.job().Reason)
	}
}
