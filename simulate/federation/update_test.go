package federation

import (
	"bytes"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"choir.example/internal/data/datasets"
	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/review"
	"choir.example/internal/job"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/testutil/tier"
	"choir.example/model"
	"choir.example/node"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

const updatedEvery = time.Minute

// sales returns a schema for daily sales whose label is at most top. A low top admits only days
// without an offer.
func sales(top float64) *schemas.Schema {
	return &schemas.Schema{Name: "sales", Unit: "day", Label: "sold", Columns: []schemas.Column{
		{Name: "offer", Kind: schemas.Numeric, Max: 3},
		{Name: "sold", Kind: schemas.Numeric, Max: top, Required: true}}}
}

// tiers returns a schema whose label has one class for each third of x's range. The schema lists
// only the given number of classes.
func tiers(classes int) *schemas.Schema {
	return &schemas.Schema{Name: "tiers", Unit: "day", Label: "tier", Columns: []schemas.Column{
		{Name: "x", Kind: schemas.Numeric, Max: 1},
		{Name: "tier", Kind: schemas.Category, Categories: []string{"a", "b", "c"}[:classes],
			Required: true}}}
}

func soldWith(offer float64) float64 { return []float64{120, 420, 800, 600}[int(offer)] }

// saleNoise is less than a thousandth of the standard deviation of all sales.
const saleNoise = .1

func saleRow(rng *rand.Rand) schemas.Row {
	offer := float64(rng.IntN(2))
	return schemas.Row{offer, soldWith(offer) + saleNoise*rng.NormFloat64()}
}

func tierRow(rng *rand.Rand) schemas.Row {
	x := rng.Float64()
	return schemas.Row{x, math.Floor(3 * x)}
}

// withTable gives the shops a table and rows.
func withTable(
	schema *schemas.Schema, row func(*rand.Rand) schemas.Row,
) func(*shops, *FederationConfig) {
	return func(s *shops, cfg *FederationConfig) {
		rows := func(n int) (out []schemas.Row) {
			for range n {
				out = append(out, row(s.rng))
			}
			return out
		}
		cfg.Schema = schema
		for i := range cfg.Parts {
			cfg.Parts[i] = datasets.Parts{Train: rows(200), Validation: rows(60), Held: rows(1)}
		}
	}
}

// recurring returns the specification of the job "job", with the defaults that a job file gets.
func (s *shops) recurring(
	schema *schemas.Schema, changes ...func(*job.Description),
) *choirv1.JobSpec {
	d := job.Defaults()
	d.Name, d.Model, d.Every, d.Rounds, d.Protocol = "job", "job", updatedEvery, 6, 3
	d.StudentRows, d.StudentEpochs = 64, 1
	for _, change := range changes {
		change(&d)
	}
	spec, err := d.Complete(job.Basis{Schema: schema}).Spec(schema)
	s.must(err)
	return spec
}

func withTrees(d *job.Description) { d.Architecture = model.Architecture{Name: model.TreesName} }

func (s *shops) send(req *choirv1.SubmitJobRequest) *choirv1.JobUpdate {
	s.t.Helper()
	if req.Spec != nil && jobspec.Declare(req.Spec).Masks.On {
		s.kept.Job(req.Spec)
	}
	reply, err := s.Operator().SubmitJob(s.t.Context(), req)
	s.must(err)
	if req.Update != nil && !reply.Update.Repeated {
		s.kept.Update(req.Update)
	}
	return reply.Update
}

// rests waits until the job has finished another run, and returns its status.
func (s *shops) rests() (status *choirv1.JobStatus) {
	s.t.Helper()
	before := s.job("job")
	s.until("a run's end", 10*updatedEvery, func() bool {
		time.Sleep(5 * time.Second) // poll slowly, because each call needs a handshake
		status = s.job("job")
		return status.State == "resting" && len(status.Rounds) > len(before.Rounds) &&
			status.NextRunMs > time.Now().UnixMilli()
	})
	if status.FailedRuns > 0 {
		s.t.Fatal(status.Reason)
	}
	return status
}

func statisticsRounds(status *choirv1.JobStatus) (n int) {
	for _, r := range status.Rounds {
		if r.Kind == choirv1.RoundKind_ROUND_KIND_STATISTICS && r.State == "closed" {
			n++
		}
	}
	return n
}

func withMasks(d *job.Description) { d.Privacy.Updates = "masked" }

// leavesOut checks the number of skipped rows in a job's status, and the skipped rows and values
// for each column.
func (s *shops) leavesOut(status *choirv1.JobStatus, rows int64, want ...review.Column) {
	s.t.Helper()
	r := review.Of(status.Review)
	got := slices.DeleteFunc(r.Columns,
		func(c review.Column) bool { return c.LeftOutRows+c.LeftOutValues == 0 })
	if r.LeftOutRows != rows || !slices.Equal(got, want) {
		s.t.Errorf("%d rows are left out: %+v, want %d: %+v", r.LeftOutRows, got, rows, want)
	}
}

// countRows counts the shops' initial training and validation rows that satisfy the predicate such.
func (s *shops) countRows(such func(schemas.Row) bool) (n int64) {
	for _, p := range s.cfg.Parts {
		for _, row := range slices.Concat(p.Train, p.Validation) {
			if such(row) {
				n++
			}
		}
	}
	return n
}

// sells checks that the served predictions for the given offers are approximately correct.
func (s *shops) sells(status *choirv1.JobStatus, offers ...float64) {
	s.t.Helper()
	s.serves(far, status.Release, time.Minute)
	for i, got := range output[float64](s, s.ask(far, numbers("offer", offers...)), 0) {
		want := soldWith(offers[i])
		if math.Abs(got-want) > 30 {
			s.t.Errorf("offer %v sells %.0f, want about %v: %s", offers[i], got, want, status.Reason)
		}
	}
}

// reportsItsError compares a release's reported RMSE with the RMSE of its served predictions.
func (s *shops) reportsItsError(status *choirv1.JobStatus) {
	s.t.Helper()
	answers := output[float64](s, s.ask(far, numbers("offer", 0, 1)), 0)
	var squares, rows float64
	for _, p := range s.cfg.Parts {
		for _, row := range p.Validation {
			miss := answers[int(row[0])] - row[1]
			squares, rows = squares+miss*miss, rows+1
		}
	}
	figures, want := status.Variants[0].Evaluation.Figures, math.Sqrt(squares/rows)
	at := slices.IndexFunc(figures, func(f *choirv1.Figure) bool { return f.Key == "rmse" })
	got := float64(figures[at].Millionths) / 1e6
	if math.Abs(got/want-1) > .01 {
		s.t.Errorf("the release reports an RMSE of %v, and its answers have %v", got, want)
	}
}

// The first schema excludes the days with an offer. After the schema is widened, those days make
// the old model lose the comparison. Later, the offers grow beyond the last bin of the trees.
func TestUpdateTakesAWiderLabel(t *testing.T) {
	tier.Costly.Require(t)
	mlp := func(d *job.Description) { d.Architecture.Name = "mlp" }
	exact := func(d *job.Description) { withTrees(d); d.Architecture.Rate = 1 }
	for name, c := range map[string]struct {
		nodes   int
		trees   bool
		changes []func(*job.Description)
	}{
		"network":        {2, false, []func(*job.Description){mlp}},
		"trees":          {2, true, []func(*job.Description){exact}},
		"masked network": {4, false, []func(*job.Description){mlp, withMasks}},
		"masked trees":   {3, true, []func(*job.Description){exact, withMasks}},
	} {
		t.Run(name, func(t *testing.T) {
			withShops(t, 1, 1, c.nodes, func(s *shops) {
				s.send(&choirv1.SubmitJobRequest{Spec: s.recurring(sales(350), c.changes...)})
				first := s.rests()
				offers := s.countRows(func(row schemas.Row) bool { return row[0] > 0 })
				s.leavesOut(first, offers, review.Column{Name: "sold", LeftOutRows: offers})
				same := s.send(&choirv1.SubmitJobRequest{Update: s.recurring(sales(350), c.changes...)})
				u := s.send(&choirv1.SubmitJobRequest{Update: s.recurring(sales(1000), c.changes...)})
				if !same.Repeated || len(same.Changes) > 0 || !u.Anew || u.Replaces ||
					u.BeginsMs != first.NextRunMs || !s.job("job").UpdatePending ||
					u.Changes[0].How != "column sold: max from 350 to 1000" {
					t.Errorf("the same settings: %v; a wider label: %v", same, u)
				}
				after := s.rests()
				if after.Release <= first.Release || after.UpdatePending {
					s.t.Fatalf("release %d after %d: %s", after.Release, first.Release, after.Reason)
				}
				s.leavesOut(after, 0)
				s.sells(after, 0, 1)
				s.reportsItsError(after)
				if c.trees {
					s.offersGrow()
				} else {
					s.rests() // the job keeps running
				}
			}, withTable(sales(1000), saleRow))
		})
	}
}

// offersGrow imports larger offers, which the current statistics cannot distinguish from 1. The job
// must gather statistics again, on all rows, and learn the new offers.
func (s *shops) offersGrow() {
	before := len(s.records())
	for _, name := range s.Nodes() {
		file := bytes.NewBufferString("offer,sold\n")
		for i := range 200 {
			offer := float64(i % 4)
			fmt.Fprintf(file, "%v,%v\n", offer, soldWith(offer)+saleNoise*s.rng.NormFloat64())
		}
		_, err := s.Node(name).Store().Import(s.t.Context(), file, node.Source{Name: "larger offers"})
		s.must(err)
	}
	s.sells(s.rests(), 0, 1, 2, 3)
	if !slices.ContainsFunc(s.records()[before:], func(r audit.Record) bool {
		plan, ok := r.(*audit.RunPlanned)
		return ok && plan.FromScratch && plan.Train == audit.Window{} &&
			strings.HasPrefix(plan.Why, "the statistics no longer fit")
	}) {
		s.t.Error("the job has not renewed its statistics")
	}
}

// An update to a worse architecture loses to the served release, without putting the job on hold. A
// second update adds a class.
func TestUpdateMustBeatTheServedRelease(t *testing.T) {
	tier.Long.Require(t)
	withShops(t, 1, 1, 2, func(s *shops) {
		narrow := tiers(2)
		narrow.Columns[0].Max = .9
		s.send(&choirv1.SubmitJobRequest{Spec: s.recurring(narrow, withTrees)})
		first := s.rests()
		s.notesOldSchema(false)
		s.send(&choirv1.SubmitJobRequest{Update: s.recurring(tiers(2), func(d *job.Description) {
			d.Architecture.Name, d.Local.LearningRate, d.Rounds = "logistic", 1e-6, 1
		})})
		for range 2 {
			if lost := s.rests(); lost.Release != first.Release ||
				!strings.Contains(lost.Reason, "held, because it is clearly worse than release 1") {
				s.t.Fatalf("release %d after %d: %s", lost.Release, first.Release, lost.Reason)
			}
		}
		s.notesOldSchema(true)
		s.send(&choirv1.SubmitJobRequest{Update: s.recurring(tiers(3), withTrees)})
		won := s.rests()
		s.notesOldSchema(false)
		s.serves(far, won.Release, time.Minute)
		got := s.ask(far, numbers("x", .9))
		if won.Release == first.Release || !strings.Contains(got, `["c"]`) {
			s.t.Fatalf("release %d answers %s: %s", won.Release, got, won.Reason)
		}
		_, err := s.Rollouts().RollBack(s.t.Context(), &choirv1.RollBackRequest{Model: "job", Version: 1})
		s.must(err)
		s.notesOldSchema(true)
		if again := s.rests(); again.Release < won.Release+2 {
			t.Errorf("after a rollback to the older schema: %s", again.Reason)
		}
	}, withTable(tiers(3), tierRow))
}

// notesOldSchema checks whether the job's status notes that nodes serve a model with an earlier
// schema.
func (s *shops) notesOldSchema(want bool) {
	s.t.Helper()
	notes := strings.Join(s.job("job").Notes, "\n")
	if strings.Contains(notes, "predictions use the old schema") != want {
		s.t.Errorf("notes %q, want one of the old schema: %v", notes, want)
	}
}

// An update fixes a job whose first run finds no nodes, and a job that a release has put on hold.
func TestUpdateFixesAJob(t *testing.T) {
	tier.Long.Require(t)
	withShops(t, 1, 1, 2, func(s *shops) {
		narrow := visits(t)
		narrow.Columns = narrow.Columns[1:]
		s.send(&choirv1.SubmitJobRequest{
			Spec: s.recurring(narrow, withTrees, func(d *job.Description) { d.Where = "region = none" })})
		time.Sleep(time.Minute)
		s.send(&choirv1.SubmitJobRequest{Update: s.recurring(narrow, withTrees)})
		s.rests()

		s.send(&choirv1.SubmitJobRequest{Spec: s.recurring(visits(t), withTrees,
			func(d *job.Description) { d.Name, d.Every = "other", 0 })})
		s.until("a hold", 3*updatedEvery, func() bool {
			time.Sleep(5 * time.Second)
			return strings.Contains(s.job("job").Reason, "on hold")
		})
		held := s.job("other").Release
		u := s.send(&choirv1.SubmitJobRequest{
			Update: s.recurring(narrow, withTrees, func(d *job.Description) { d.Every *= 2 })})
		cured := s.rests()
		if u.Replaces || u.Held != "" || cured.Release <= held ||
			time.Until(time.UnixMilli(cured.NextRunMs)) < updatedEvery*3/2 {
			t.Errorf("%v: release %d after %d: %s", u, cured.Release, held, cured.Reason)
		}
	})
}

// A recommender keeps what it has learnt about its items, and learns the new ones.
func TestUpdateCarriesARecommenderOver(t *testing.T) {
	tier.Long.Require(t)
	catalogue := func(items float64) *schemas.Schema {
		return &schemas.Schema{Name: "baskets", Unit: "purchase", Label: "item",
			Columns: []schemas.Column{
				{Name: "user", Kind: schemas.ID, Min: 1, Max: 50, Owner: true, Required: true},
				{Name: "item", Kind: schemas.ID, Min: 1, Max: items, Required: true},
				{Name: "at", Kind: schemas.Time, Required: true},
				{Name: "history", Kind: schemas.Sequence, Of: "item", By: "user", Length: 4, Max: items}}}
	}
	repeats := func(d *job.Description) { d.Repeats = true }
	purchases := func(s *shops, cfg *FederationConfig) {
		withTable(catalogue(30), func(rng *rand.Rand) schemas.Row {
			user := rng.IntN(10)
			return schemas.Row{float64(user + 1), float64(3*user + 1 + rng.IntN(3))}
		})(s, cfg)
		cfg.WriteCSV = func(w io.Writer, rows []schemas.Row) error {
			fmt.Fprintln(w, "user,item,at")
			for i, r := range rows {
				fmt.Fprintf(w, "%v,%v,1999-12-01T%02d:%02d:00Z\n", r[0], r[1], i/60, i%60)
			}
			return nil
		}
	}
	for name, c := range map[string]struct {
		nodes   int
		changes []func(*job.Description)
	}{
		"plain":  {2, []func(*job.Description){repeats}},
		"masked": {3, []func(*job.Description){repeats, withMasks}},
	} {
		t.Run(name, func(t *testing.T) {
			withShops(t, 1, 1, c.nodes, func(s *shops) {
				s.send(&choirv1.SubmitJobRequest{Spec: s.recurring(catalogue(20), c.changes...)})
				first := s.rests()
				unknown := s.countRows(func(row schemas.Row) bool { return row[1] > 20 })
				r := review.Of(first.Review)
				if len(r.Columns) != 1 ||
					r.Columns[0] != (review.Column{Name: "item", LeftOutRows: unknown}) {
					t.Errorf("left out: %+v, want %d rows for their item", r.Columns, unknown)
				}
				u := s.send(&choirv1.SubmitJobRequest{Update: s.recurring(catalogue(30), c.changes...)})
				after := s.rests()
				if u.Replaces || u.Anew || after.Release <= first.Release {
					t.Errorf("%v: release %d after %d: %s", u, after.Release, first.Release, after.Reason)
				}
				s.leavesOut(after, 0)
				s.serves(far, after.Release, time.Minute)
				for _, own := range [][]string{{"1", "2", "3"}, {"28", "29", "30"}} {
					best := output[string](s, s.ask(far, history(own...)), 0)[0]
					if !slices.Contains(own, best) {
						t.Errorf("a customer of %v is offered %s", own, best)
					}
				}
			}, purchases)
		})
	}
}

// A private job is charged once for its new statistics, and keeps its schedule and its epsilon.
func TestUpdateOfAPrivateJob(t *testing.T) {
	tier.Long.Require(t)
	var id atomic.Int64
	keyed := func(s *shops, cfg *FederationConfig) {
		withTable(sales(1000), saleRow)(s, cfg)
		cfg.Schema.Columns = append(cfg.Schema.Columns, schemas.Column{Name: "id", Key: true})
		cfg.Schema.Complete()
		cfg.WriteCSV = func(w io.Writer, rows []schemas.Row) error {
			fmt.Fprintln(w, "offer,sold,id")
			for _, r := range rows {
				fmt.Fprintf(w, "%v,%.1f,k%d\n", r[0], r[1], id.Add(1))
			}
			return nil
		}
	}
	withShops(t, 1, 1, 2, func(s *shops) {
		request := func(top, epsilon float64) *choirv1.SubmitJobRequest {
			var public bytes.Buffer
			rows := slices.DeleteFunc(slices.Clone(s.cfg.Parts[0].Validation),
				func(r schemas.Row) bool { return r[1] > top })
			s.must(readers.WriteCSV(&public, sales(top), rows))
			spec := s.recurring(sales(top), func(d *job.Description) {
				d.Privacy.Protect, d.Privacy.Epsilon, d.Window, d.Rounds = "example", epsilon, "1d", 1
				d.Protocol = 4
			})
			return &choirv1.SubmitJobRequest{Update: spec, Validation: public.Bytes()}
		}
		first := request(350, 8)
		first.Spec, first.Update = first.Update, nil
		s.send(first)
		before := s.rests()
		_, err := s.Operator().SubmitJob(s.t.Context(), request(1000, 9))
		if err == nil || !strings.Contains(err.Error(), "a private job cannot change") {
			t.Errorf("another epsilon: %v", err)
		}
		if u := s.send(request(1000, 8)); !u.Anew || u.BeginsMs != before.NextRunMs {
			t.Errorf("update: %v", u)
		}
		s.rests()
		s.rests()
		after := s.rests()
		if n := statisticsRounds(after); n != 2 || after.Epsilon > 8 {
			t.Errorf("%d statistics rounds, epsilon %v: %s", n, after.Epsilon, after.Reason)
		}
		var ledger audit.Ledger
		for _, r := range s.records() {
			ledger.Read(r)
		}
		// The charge is four training rounds plus the second statistics round, converted to the
		// price of training rounds.
		if paid := ledger.Accounts["job"].Paid[far].Rounds; paid <= 4 {
			t.Errorf("the node has paid for %d rounds", paid)
		}
	}, keyed)
}

// One shop starts recording amounts in a different unit. A masked job gathers new statistics
// without revealing which column changed.
func TestAMaskedJobNamesNoColumnThatMisfits(t *testing.T) {
	tier.Long.Require(t)
	withShops(t, 1, 1, 3, func(s *shops) {
		s.send(&choirv1.SubmitJobRequest{Spec: s.recurring(sales(1e5), func(d *job.Description) {
			d.Privacy.Updates, d.Architecture.Name, d.Rounds = "masked", "logistic", 1
		})})
		s.rests()
		_, err := s.Node(far).Store().Import(s.t.Context(),
			strings.NewReader("offer,sold\n"+strings.Repeat("0,12000\n1,42000\n", 50)),
			node.Source{Name: "cents", CSV: readers.CSV{AsIs: true}})
		s.must(err)
		_, err = s.Node(far).Store().ConfirmUnits(s.t.Context())
		s.must(err)
		status := s.rests()
		if !slices.ContainsFunc(s.records(), func(r audit.Record) bool {
			plan, ok := r.(*audit.RunPlanned)
			return ok && plan.Why == "the statistics no longer fit the rows"
		}) {
			t.Errorf("no such renewal; the last plan is %v", status.Plan)
		}
	}, withTable(sales(1e5), saleRow))
}
