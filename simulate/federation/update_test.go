package federation

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"choir.example/internal/job"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/testutil/slow"
	"choir.example/model"
	"choir.example/model/data"
	"choir.example/node"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

const updatedEvery = time.Minute

// sales has the amounts of days without an offer, about 120, and if top allows, of those with one,
// about 420.
func sales(top float64) *data.Schema {
	return &data.Schema{Name: "sales", Unit: "day", Label: "sold", Columns: []data.Column{
		{Name: "offer", Kind: data.Numeric, Max: 1},
		{Name: "sold", Kind: data.Numeric, Max: top, Required: true}}}
}

// tiers has a class for each third of x, of which it knows the first ones.
func tiers(classes int) *data.Schema {
	return &data.Schema{Name: "tiers", Unit: "day", Label: "tier", Columns: []data.Column{
		{Name: "x", Kind: data.Numeric, Max: 1},
		{Name: "tier", Kind: data.Category, Categories: []string{"a", "b", "c"}[:classes], Required: true}}}
}

func saleRow(rng *rand.Rand) data.Row {
	offer := float64(rng.IntN(2))
	return data.Row{offer, 120 + 300*offer + 10*rng.NormFloat64()}
}

func tierRow(rng *rand.Rand) data.Row { x := rng.Float64(); return data.Row{x, math.Floor(3 * x)} }

// withTable gives the shops a table and rows.
func withTable(schema *data.Schema, row func(*rand.Rand) data.Row) func(*shops, *FederationConfig) {
	return func(s *shops, cfg *FederationConfig) {
		rows := func(n int) (out []data.Row) {
			for range n {
				out = append(out, row(s.rng))
			}
			return out
		}
		cfg.Schema = schema
		for i := range cfg.Parts {
			cfg.Parts[i] = data.Parts{Train: rows(200), Validation: rows(60), Held: rows(1)}
		}
	}
}

// recurring returns the specification of the job "job", with the defaults of a job's file.
func (s *shops) recurring(schema *data.Schema, changes ...func(*job.Description)) *choirv1.JobSpec {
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
	return reply.Update
}

// rests waits until the job has ended a further run, and returns its status.
func (s *shops) rests() (status *choirv1.JobStatus) {
	s.t.Helper()
	before := s.job("job")
	s.until("a run's end", 10*updatedEvery, func() bool {
		time.Sleep(5 * time.Second) // each call has a handshake
		status = s.job("job")
		return status.State == "resting" && len(status.Rounds) > len(before.Rounds) &&
			status.NextRunMs > time.Now().UnixMilli()
	})
	if status.FailedRuns > 0 {
		s.t.Fatal(status.Reason)
	}
	return status
}

// answer returns what a node's served model says about one number.
func (s *shops) answer(name, column string, value float64) string {
	body := fmt.Sprintf(`{"inputs": [{"name": %q, "shape": [1], "datatype": "FP64", "data": [%v]}]}`,
		column, value)
	w := httptest.NewRecorder()
	s.Node(name).Handler().ServeHTTP(w,
		httptest.NewRequest("POST", "/v2/models/job/infer", strings.NewReader(body)))
	return w.Body.String()
}

func statisticsRounds(status *choirv1.JobStatus) (n int) {
	for _, r := range status.Rounds {
		if r.Kind == choirv1.RoundKind_ROUND_KIND_STATISTICS && r.State == "closed" {
			n++
		}
	}
	return n
}

// The served model has never seen the largest labels, and loses because of them.
func TestUpdateTakesAWiderLabel(t *testing.T) {
	slow.Test(t)
	mlp := func(d *job.Description) { d.Architecture.Name = "mlp" }
	masked := func(d *job.Description) { d.Privacy.Updates = "masked" }
	long := func(d *job.Description) { withTrees(d); d.Rounds = 20 }
	for name, c := range map[string]struct {
		nodes   int
		changes []func(*job.Description)
	}{
		"network": {2, []func(*job.Description){mlp}}, "trees": {2, []func(*job.Description){long}},
		"masked": {4, []func(*job.Description){mlp, masked}},
	} {
		t.Run(name, func(t *testing.T) {
			withShops(t, 1, 1, c.nodes, func(s *shops) {
				s.send(&choirv1.SubmitJobRequest{Spec: s.recurring(sales(350), c.changes...)})
				first := s.rests()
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
				s.serves(far, after.Release, time.Minute)
				var reply struct{ Outputs []struct{ Data []float64 } }
				s.must(json.Unmarshal([]byte(s.answer(far, "offer", 1)), &reply))
				if got := reply.Outputs[0].Data[0]; math.Abs(got-420) > 30 {
					t.Errorf("a day with an offer sells %.0f, want about 420", got)
				}
				s.rests() // and it goes on
			}, withTable(sales(1000), saleRow))
		})
	}
}

// A worse architecture loses, and the job is not on hold. A further update brings a class.
func TestUpdateMustBeatTheServedRelease(t *testing.T) {
	slow.Test(t)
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
				!strings.Contains(lost.Reason, "the release before stays") {
				s.t.Fatalf("release %d after %d: %s", lost.Release, first.Release, lost.Reason)
			}
		}
		s.notesOldSchema(true)
		s.send(&choirv1.SubmitJobRequest{Update: s.recurring(tiers(3), withTrees)})
		won := s.rests()
		s.notesOldSchema(false)
		s.serves(far, won.Release, time.Minute)
		if got := s.answer(far, "x", .9); won.Release == first.Release || !strings.Contains(got, `["c"]`) {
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

// notesOldSchema checks whether status says that nodes serve a model of an earlier schema.
func (s *shops) notesOldSchema(want bool) {
	s.t.Helper()
	notes := strings.Join(s.job("job").Notes, "\n")
	if strings.Contains(notes, "answer by the old schema") != want {
		s.t.Errorf("notes %q, want one of the old schema: %v", notes, want)
	}
}

// An update cures a job whose first run finds no nodes, and one that a release has put on hold.
func TestUpdateCuresAJob(t *testing.T) {
	slow.Test(t)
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
		if !u.Replaces || cured.Release <= held ||
			time.Until(time.UnixMilli(cured.NextRunMs)) < updatedEvery*3/2 {
			t.Errorf("%v: release %d after %d: %s", u, cured.Release, held, cured.Reason)
		}
	})
}

// A recommender keeps what it has learnt about its items.
func TestUpdateCarriesARecommenderOver(t *testing.T) {
	slow.Test(t)
	catalogue := func(items float64) *data.Schema {
		return &data.Schema{Name: "baskets", Unit: "purchase", Label: "item", Columns: []data.Column{
			{Name: "user", Kind: data.ID, Min: 1, Max: 50, Owner: true, Required: true},
			{Name: "item", Kind: data.ID, Min: 1, Max: items, Required: true},
			{Name: "at", Kind: data.Time, Required: true},
			{Name: "history", Kind: data.Sequence, Of: "item", By: "user", Length: 4, Max: items}}}
	}
	repeats := func(d *job.Description) { d.Repeats = true }
	purchases := func(s *shops, cfg *FederationConfig) {
		withTable(catalogue(30), func(rng *rand.Rand) data.Row {
			user := rng.IntN(10)
			return data.Row{float64(user + 1), float64(3*user + 1 + rng.IntN(3))}
		})(s, cfg)
		cfg.WriteCSV = func(w io.Writer, rows []data.Row) error {
			fmt.Fprintln(w, "user,item,at")
			for i, r := range rows {
				fmt.Fprintf(w, "%v,%v,1999-12-01T%02d:%02d:00Z\n", r[0], r[1], i/60, i%60)
			}
			return nil
		}
	}
	withShops(t, 1, 1, 2, func(s *shops) {
		s.send(&choirv1.SubmitJobRequest{Spec: s.recurring(catalogue(20), repeats)})
		first := s.rests()
		u := s.send(&choirv1.SubmitJobRequest{Update: s.recurring(catalogue(30), repeats)})
		after := s.rests()
		if u.Replaces || u.Anew || after.Release <= first.Release {
			t.Errorf("%v: release %d after %d: %s", u, after.Release, first.Release, after.Reason)
		}
		s.serves(far, after.Release, time.Minute)
	}, purchases)
}

// A private job pays for its new statistics once, and keeps its calendar and its epsilon.
func TestUpdateOfAPrivateJob(t *testing.T) {
	slow.Test(t)
	var id atomic.Int64
	keyed := func(s *shops, cfg *FederationConfig) {
		withTable(sales(1000), saleRow)(s, cfg)
		cfg.Schema.Columns = append(cfg.Schema.Columns, data.Column{Name: "id", Key: true})
		cfg.Schema.Complete()
		cfg.WriteCSV = func(w io.Writer, rows []data.Row) error {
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
				func(r data.Row) bool { return r[1] > top })
			s.must(data.WriteCSV(&public, sales(top), rows))
			spec := s.recurring(sales(top), func(d *job.Description) {
				d.Privacy.Protect, d.Privacy.Epsilon, d.Window, d.Rounds = "example", epsilon, "1d", 1
			})
			return &choirv1.SubmitJobRequest{Update: spec, Validation: public.Bytes()}
		}
		first := request(350, 8)
		first.Spec, first.Update = first.Update, nil
		s.send(first)
		before := s.rests()
		_, err := s.Operator().SubmitJob(s.t.Context(), request(1000, 9))
		if err == nil || !strings.Contains(err.Error(), "never change") {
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
		// four trainings, and the second statistics in the price of rounds
		if paid := ledger.Accounts["job"].Paid[far].Rounds; paid <= 4 {
			t.Errorf("the node has paid for %d rounds", paid)
		}
	}, keyed)
}

// One shop begins to write other amounts. A masked job renews its statistics, and names no column.
func TestAMaskedJobNamesNoColumnThatMisfits(t *testing.T) {
	slow.Test(t)
	withShops(t, 1, 1, 3, func(s *shops) {
		s.send(&choirv1.SubmitJobRequest{Spec: s.recurring(sales(1e5), func(d *job.Description) {
			d.Privacy.Updates, d.Architecture.Name, d.Rounds = "masked", "logistic", 1
		})})
		s.rests()
		_, err := s.Node(far).Store().Import(s.t.Context(),
			strings.NewReader("offer,sold\n"+strings.Repeat("0,12000\n1,42000\n", 50)),
			node.Source{Name: "cents", CSV: data.CSV{AsIs: true}})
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
