// Package recurring has end-to-end tests of recurring jobs. They run a replay.Fleet in virtual
// time, and operate it with the real commands.
package recurring

import (
	"fmt"
	"io"
	"log/slog"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/cmd/choir/internal/jobfile"
	"choir.example/cmd/choir/internal/rowsfile"
	"choir.example/cmd/choir/internal/workflow/replay"
	"choir.example/internal/data/schemas"
	"choir.example/internal/testutil/testseed"
	"choir.example/internal/testutil/tier"
	"choir.example/model"
	"choir.example/node/store"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

// yearKeys holds the settings of the job in TestAYear. Each run has at least as many rounds as its
// patience, so the default patience would double the test's time. Personal models are off because
// the checks are about the federated model.
const yearKeys = "stop_early: {patience: 2}\npersonalise: false"

// A job runs unattended through the year defined in year_world_test.go. Users intervene only twice:
// to update the job's schema, and to correct the shop that choir reports. Each expected behaviour
// has a subtest.
func TestAYear(t *testing.T) {
	tier.Soak.Require(t)
	defer debug.SetGCPercent(debug.SetGCPercent(400)) // the heap is small, and rounds allocate a lot
	y := &year{}
	defer y.checkPromises(t) // also runs if the job fails
	synctest.Test(t, y.live)
}

// checkPromises checks each expected behaviour on the days that were simulated.
func (y *year) checkPromises(t *testing.T) {
	for _, promise := range []struct {
		name  string
		needs int // the day that must be reached before the check can run
		check func(*testing.T)
	}{
		{"feedback is split", feedbackTo - 3, y.splitsFeedback},
		{"it is judged on the newest rows", newPrices + 7, y.judgesOnNewest},
		{"and stops by them", 0, stopsOnNewest},
		{"it forgets after a change", newPrices + 3, y.forgets},
		{"a steady world costs one run on all rows", newPrices, y.keepsAllRows},
		{"it renews its statistics", longTrips + 3, y.renews},
		{"new categories are counted", buses + 4, y.countsBuses},
		{"an update takes them in", busesInJob + 7, y.takesBuses},
		{"an update of settings waits for the officer", 0, awaitsOfficer},
		{"kiosks alone release nothing", firstDays + 6, y.needsFairShare},
		{"shops that are gone for good stop counting", 0, outlivesShops},
		{"masked trees wait for a person to regroup them", 0, keepsSets},
		{"a masked network releases without complete sets", 0, outlivesSets},
		{"most nodes outvote a shop in cents", cents + 2, y.outvotes},
		{"the shop without a sale keeps its fares", sale + 4, y.sparesDearShop},
		{"a node refuses a worse release on few rows", 0, refusesOnFewRows},
		{"the odd node is named", cents + 3, y.namesCents},
		{"under masks only its owner sees that", 0, tellsOwner},
		{"model show counts nodes and rows", 0, showsBasis},
		{"a failed run is tried again", badLine + 1, y.retries},
		{"status names a changed rule", newPrices + 3, y.statusNamesChanges},
		{"and a column in other units", cents + 1, y.statusNamesCents},
		{"and a shop that stopped importing", 0, statusNamesIdleShops},
		{"and nothing on steady days", firstDays, y.statusIsQuiet},
		{"metrics keep their precision", newPrices, y.keepsPrecision},
		{"also for errors far below the label's deviation", 0, pricesCharters},
		{"releases report what they serve", daysInYear - 1, y.reportsWhatItServes},
	} {
		t.Run(promise.name, func(t *testing.T) {
			if len(y.days) <= promise.needs {
				tier.Unsupported(t, "the year has ended before day %d", promise.needs)
			}
			promise.check(t)
		})
	}
}

// year records what happened during the simulated year.
type year struct {
	*replay.Player
	operator  *story
	days      []yearDay
	slowLine  atomic.Bool
	named     int // the day on which choir reported the shop that exports cents; 0 until then
	corrected int // the first day after that shop's rows were corrected; 0 until then
}

type yearDay struct {
	trips      []trip
	reported   report // metric of the newest release at the start of the day
	night      replay.Activity
	morning    replay.Activity // activity on Monday morning, when the shops restart
	concerns   []concern       // alerts at the end of the night
	validation []int           // number of rows on each node in the evening; 0 if the node is off
}

// report holds the validation metric of a release.
type report struct {
	rmse, rows float64
	windowed   bool // true if the release was trained on the newest rows only
}

// lineDelay is a network delay longer than the time limit of a round's attempt.
const lineDelay = 15 * time.Second

func (y *year) live(t *testing.T) {
	beginYear()
	ctx, rng := testseed.Context(t), rand.New(rand.NewPCG(1+testseed.Of(t), 0))
	schema, job := yearJob(t, "car, van")
	c := yearConfig(t, job)
	c.OnUpload = func(string) {
		if y.slowLine.Load() {
			time.Sleep(lineDelay)
		}
	}
	var err error
	y.Player, err = replay.NewPlayer(ctx, schema, yearNodes, c)
	must(t, err)
	defer func() { must(t, y.Close()) }()
	y.operator = &story{Fleet: y.Fleet, t: t, contexts: map[seal.Role]string{}}
	y.operator.admit(seal.RoleOperator)
	var opening []replay.Batch
	for day := range firstDays {
		opening = append(opening, y.periodOf(day, tripsOf(day, rng)))
	}
	must(t, y.Begin(ctx, opening))
	y.days = make([]yearDay, firstDays)
	for day := firstDays; day < tier.Size(daysInYear); day++ {
		y.days = append(y.days, y.liveDay(t, day, tripsOf(day, rng)))
	}
}

// beginYear advances virtual time past the year 2000, which nodes treat as an unset clock.
func beginYear() { time.Sleep(time.Until(time.Date(2027, 1, 4, 0, 0, 0, 0, time.UTC))) }

func yearConfig(t *testing.T, job *choirv1.SubmitJobRequest) replay.Config {
	c := replay.Config{Job: job}
	if os.Getenv("CHOIR_DEBUG") != "" {
		c.Log = slog.New(slog.NewTextHandler(t.Output(), nil))
	}
	return c
}

func (y *year) liveDay(t *testing.T, day int, trips [][]trip) (d yearDay) {
	ctx := t.Context()
	if y.switchShops(t, isWeekend(day)) && !isWeekend(day) {
		var err error
		d.morning, err = y.Wait(ctx)
		must(t, err)
	}
	y.attend(t, day)
	d.reported = y.report(t)
	scored, err := y.Play(ctx, y.periodOf(day, trips), day >= feedbackFrom && day < feedbackTo)
	must(t, err)
	d.trips = withLosses(trips, scored)
	d.validation = make([]int, len(y.Members))
	for i, m := range y.Members {
		if !m.Offline() {
			d.validation[i] = y.Node(m.Name).Tables().List()[0].Rows[store.Validation]
		}
	}
	time.Sleep(6 * time.Second) // until the nodes have checked their new rows
	y.slowLine.Store(day == badLine)
	d.night, err = y.NextDay(ctx)
	must(t, err)
	if day == badLine {
		y.slowLine.Store(false)
		time.Sleep(lineDelay) // wait for the last updates
	}
	d.concerns = y.operator.concerns()
	if y.named == 0 && day >= cents && len(oddNodes(d.night)) > 0 {
		y.named = day
	}
	if !testing.Verbose() { // a year of log lines would hide the check that failed
		return d
	}
	n := d.night
	t.Logf("day %3d: RMSE %.2f, reported %.2f on %.0f; %d rounds, release %d %q, refused by %v, "+
		"odd %v: %s; %v",
		day, rmseOf(d.trips), d.reported.rmse, d.reported.rows, n.Rounds+d.morning.Rounds, n.Release,
		n.Plans, n.Refused, oddNodes(n), n.Reason, d.concerns)
	return d
}

// withLosses returns the trips of all nodes, each with the loss of its served prediction.
func withLosses(byNode [][]trip, scored *replay.Period) []trip {
	trips := slices.Concat(byNode...)
	for i, predicted := range scored.ServedValues() {
		miss := predicted - trips[i].fare // in euros, even if the till exports cents
		trips[i].loss = miss * miss
	}
	return trips
}

func (y *year) periodOf(day int, trips [][]trip) replay.Batch {
	p := replay.Batch{Name: strconv.Itoa(day)}
	for node, own := range trips {
		unit := 1.
		if node == centsShop && day >= cents && y.corrected == 0 {
			unit = 100
		}
		p.Rows = append(p.Rows, rowsOf(own, unit))
	}
	return p
}

// switchShops switches the shops off or on, and reports whether that changed anything.
func (y *year) switchShops(t *testing.T, off bool) (changed bool) {
	for _, m := range y.Members[:shops] {
		changed = changed || m.Offline() != off
		must(t, y.SetOffline(m, off))
	}
	if changed {
		time.Sleep(time.Second) // until the coordinator has noticed
	}
	return changed
}

// attend performs the users' actions for the morning of a day.
func (y *year) attend(t *testing.T, day int) {
	if day == busesInJob {
		_, job := yearJob(t, "car, van, bus, bike")
		_, err := y.Operator().SubmitJob(t.Context(), &choirv1.SubmitJobRequest{Update: job.Spec})
		must(t, err)
	}
	if y.named == 0 || y.corrected > 0 || day < y.named+2 || isWeekend(day) {
		return
	}
	y.corrected = day
	table := y.Node(yearNodes[centsShop]).Store()
	for _, old := range table.List() {
		if from, _ := strconv.Atoi(strings.TrimSuffix(old.File, ".csv")); from >= cents {
			_, err := table.Delete(old.ID)
			must(t, err)
		}
	}
	own := y.trips(cents, day, func(t trip) bool { return t.node == centsShop })
	must(t, y.Import(t.Context(), centsShop, "corrected", rowsOf(own, 1)))
}

// report returns the output of model show for the newest release.
func (y *year) report(t *testing.T) (out report) {
	r, err := y.Operator().GetRelease(t.Context(),
		&choirv1.ReleaseRequest{Model: "j", Version: y.LatestRelease})
	must(t, err)
	for _, v := range r.Variants {
		if v.Published && (v.Name == model.VariantFloat32 || v.Name == model.VariantInt8) {
			out = report{float64(v.Evaluation.Figures[0].Millionths) / 1e6,
				float64(v.Evaluation.Examples), r.TrainWindow != nil}
		}
	}
	return out
}

func yearJob(t *testing.T, vehicles string) (*schemas.Schema, *choirv1.SubmitJobRequest) {
	return readJob(t, yearSchema(vehicles),
		"duration: 10s\n"+yearKeys)
}

// readJob reads a schema and a job's keys as the command does.
func readJob(t *testing.T, schema, keys string) (*schemas.Schema, *choirv1.SubmitJobRequest) {
	t.Helper()
	jobFile := writeJob(t, schema, keys)
	s, err := rowsfile.ReadTableSchema(filepath.Join(filepath.Dir(jobFile), "schema.yaml"))
	must(t, err)
	job, err := jobfile.Read(jobFile, jobfile.Overrides{Adapt: replay.AdaptJob}, io.Discard)
	must(t, err)
	return s, job.SubmitJobRequest
}

// writeJob writes the file of job j next to its schema.yaml, and returns its path.
func writeJob(t *testing.T, schema, keys string) string {
	t.Helper()
	dir := t.TempDir()
	jobFile := filepath.Join(dir, "job.yaml")
	must(t, os.WriteFile(filepath.Join(dir, "schema.yaml"), []byte(schema), 0o600))
	must(t, os.WriteFile(jobFile, []byte("name: j\nschema: schema.yaml\n"+keys+"\n"), 0o600))
	return jobFile
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// oddNodes returns each node and column that a job's status flags as an outlier, as node:column.
func oddNodes(n replay.Activity) (all []string) {
	for _, odd := range n.Status.GetOddNodes() {
		for _, c := range odd.Columns {
			all = append(all, fmt.Sprint(odd.Node, ":", c.Column))
		}
	}
	return all
}

// trips returns the trips of the days in [from, to) for which want returns true.
func (y *year) trips(from, to int, want func(trip) bool) (some []trip) {
	for _, d := range y.days[from:to] {
		for _, t := range d.trips {
			if want(t) {
				some = append(some, t)
			}
		}
	}
	return some
}

func rmseOf(trips []trip) float64 {
	sum := 0.
	for _, t := range trips {
		sum += t.loss
	}
	return math.Sqrt(sum / float64(len(trips)))
}
