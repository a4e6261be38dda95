package federation

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"choir.example/fedavg"
	"choir.example/internal/data/datasets"
	"choir.example/internal/data/schemas"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/job/mechanism"
	"choir.example/internal/state"
	"choir.example/internal/testutil/tier"
	"choir.example/node"
	"choir.example/node/store"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

const maskedNetwork = "privacy: {updates: masked}\nstudent: {name: none}\n" +
	"architecture: {name: logistic}\nmax_attempts: 1\n"

// uploads counts what one device has masked, whether or not a coordinator received it.
type uploads struct{ statistics, validationRows int64 }

// watchUploads returns a function that fails the test if a device has uploaded more than a limit.
func (f *deviceFleet) watchUploads() (check func(limit uploads)) {
	var mu sync.Mutex
	all := make([]uploads, len(f.phones))
	for i, p := range f.phones {
		var held *fedavg.Payload
		p.deps.Observe.Holding = func(job string, round uint64, attempt uint32, payload []byte) {
			f.kept.Holding(job, round, attempt, payload)
			mu.Lock()
			defer mu.Unlock()
			held, _ = fedavg.DecodePayload(payload)
		}
		p.deps.Observe.Masked = func([]byte) {
			mu.Lock()
			defer mu.Unlock()
			if len(held.Evaluations) == 0 {
				all[i].statistics++
			} else {
				all[i].validationRows += held.Evaluations[0].Examples
			}
		}
	}
	return func(limit uploads) {
		f.t.Helper()
		mu.Lock()
		defer mu.Unlock()
		for i, u := range all {
			if u.statistics > limit.statistics || u.validationRows > limit.validationRows {
				f.t.Errorf("device %d uploaded %+v; the limit is %+v", i, u, limit)
			}
		}
	}
}

// addVisits gives every device three more validation rows.
func (f *deviceFleet) addVisits() {
	f.disconnectAll()
	for _, p := range f.phones {
		f.must(p.open())
		f.must(f.importRows(p.n.Store(), datasets.Parts{Train: noisyRows(f.rng, 12, false),
			Validation: noisyRows(f.rng, 3, false)}, fmt.Sprint(time.Now().Unix())))
		f.must(p.n.Close())
		p.n = nil
	}
}

func (f *deviceFleet) waitsFor(job, text string) func() bool {
	return func() bool { return strings.Contains(f.job(job).Reason, text) }
}

// evaluatedRows returns the number of rows in each evaluation that the log publishes.
func (f *deviceFleet) evaluatedRows() (rows []int64) {
	for _, r := range logged[*audit.RoundClosed](f) {
		if r.EvalExamples > 0 {
			rows = append(rows, r.EvalExamples)
		}
	}
	return rows
}

func TestMaskedDevicesAddUpSumsAcrossAFailover(t *testing.T) {
	tier.Costly.Require(t)
	withDevices(t, 3, visits(t), func(f *deviceFleet) {
		f.installVisitors(21)
		check := f.watchUploads()
		reply := f.submitFile("visits", maskedNetwork+"rounds: 3\nminimum_validation_rows: 36")
		if !strings.Contains(reply.String(), "invents devices") {
			t.Errorf("no warning in %v", reply)
		}
		f.visit(f.phones, 5, time.Hour, func() bool {
			return f.waitsFor("visits", "of 36 rows")() && !f.waitsFor("visits", "has 0 of")()
		})
		f.Kill(f.Leader(f.t.Context()))
		f.visit(f.phones, 5, time.Hour, f.finished("visits"))
		devices := map[uint64]int64{}
		for _, r := range logged[*audit.RoundClosed](f) {
			devices[r.Round] += int64(r.Count)
		}
		rows := f.evaluatedRows()
		if devices[0] < 7 || devices[4] < 12 || !slices.Equal(rows, []int64{3 * devices[4]}) {
			t.Errorf("devices by round: %v; evaluated rows: %v", devices, rows)
		}
		if f.job("visits").Release != 1 {
			t.Errorf("nothing was published: %s", f.job("visits").Reason)
		}
		for _, r := range logged[*audit.GroupsFixed](f) {
			if r.InSets {
				t.Errorf("round %d has fixed sets", r.Round)
			}
		}
		check(uploads{1, 3})
		f.recount()
	})
}

// All devices of an attempt lose their connection without notice, once in each kind of round.
func TestMaskedDevicesVanishAtEveryStep(t *testing.T) {
	tier.Long.Require(t)
	for _, step := range []string{"keys", "shares", "input", "confirm", "unmask"} {
		t.Run(step, func(t *testing.T) {
			if step != "input" {
				tier.Costly.Require(t)
			}
			withDevices(t, 1, visits(t), func(f *deviceFleet) {
				f.installVisitors(14)
				check, leader := f.watchUploads(), f.Leader(f.t.Context())
				for i, p := range f.phones {
					p.deps.Observe.Step = func(_ string, round uint64, attempt uint32, at string) {
						name := fmt.Sprint("phone-", i)
						if at == step && attempt == 1 && round != 2 {
							f.cfg.Network.Isolate(name, leader)
							p.cancel()
							time.AfterFunc(2*time.Minute, func() { f.cfg.Network.Rejoin(name, leader) })
						}
					}
				}
				f.submitFile("visits", maskedNetwork+"rounds: 2\nminimum_validation_rows: 16")
				f.visit(f.phones, 5, time.Hour, f.finished("visits"))
				lost := map[uint64]bool{}
				for _, r := range logged[*audit.RoundAbandoned](f) {
					lost[r.Round] = true
				}
				if !lost[0] || !lost[1] || !lost[3] || len(f.evaluatedRows()) != 1 {
					t.Errorf("abandoned rounds: %v; evaluated rows: %v", lost, f.evaluatedRows())
				}
				check(uploads{1, 3})
			})
		})
	}
}

func TestMaskedDevicesUseRowsOnceAcrossRunsAndJobs(t *testing.T) {
	tier.Long.Require(t)
	withDevices(t, 1, visits(t), func(f *deviceFleet) {
		f.installVisitors(5)
		check := f.watchUploads()
		stay := func(d time.Duration) {
			for _, p := range f.phones {
				f.connect(p)
			}
			time.Sleep(d)
			f.disconnectAll()
		}
		const keys = maskedNetwork + "rounds: 1\nminimum_validation_rows: 15\n"
		f.submitFile("visits", keys+"every: 5m")
		stay(12 * time.Minute)
		if !f.waitsFor("visits", "the evaluation has 0 of 15 rows")() {
			t.Errorf("the second run: %s", f.job("visits").Reason)
		}
		f.submitFile("second", "privacy: {updates: masked}\nrounds: 1\npublish: none")
		stay(5 * time.Minute)
		if !f.waitsFor("second", "the statistics cover 0 of 3 devices")() {
			t.Errorf("the second job: %s", f.job("second").Reason)
		}
		if n := len(logged[*audit.RoundAbandoned](f)); n != 2 {
			t.Errorf("%d abandoned attempts, want one for each job", n)
		}
		check(uploads{1, 3})
		f.addVisits()
		time.Sleep(time.Hour)
		stay(3 * time.Minute)
		if rows := f.evaluatedRows(); !slices.Equal(rows, []int64{15, 15}) || !f.finished("second")() {
			t.Errorf("evaluated rows: %v; the second job: %s", rows, f.job("second").Reason)
		}
	})
}

func TestUpdateReleasesAMaskedJobFromWaitingForRows(t *testing.T) {
	tier.Long.Require(t)
	withDevices(t, 1, visits(t), func(f *deviceFleet) {
		f.installVisitors(4)
		const keys = maskedNetwork + "rounds: 1\nevery: 5m\nwait: 2m\ngoal: 4\n"
		f.submitFile("visits", keys)
		f.visit(f.phones, 4, time.Hour, f.waitsFor("visits", "has 12 of 200 rows"))
		f.addVisits()
		_, err := f.Operator().SubmitJob(f.t.Context(),
			&choirv1.SubmitJobRequest{Update: f.deviceSpec("visits", keys+"minimum_validation_rows: 12")})
		f.must(err)
		for _, action := range []string{"stop", state.ActionContinue} {
			_, err := f.Operator().ControlJob(f.t.Context(),
				&choirv1.ControlJobRequest{Name: "visits", Action: action})
			f.must(err)
		}
		f.visit(f.phones, 4, time.Hour, func() bool { return len(f.evaluatedRows()) > 0 })
		if rows := f.evaluatedRows(); rows[0] != 12 {
			t.Errorf("evaluated rows: %v, want only those of the new model", rows)
		}
	})
}

func TestMaskedDevicesReportAPersistentFailure(t *testing.T) {
	tier.Long.Require(t)
	withDevices(t, 1, visits(t), func(f *deviceFleet) {
		f.installVisitors(5)
		f.submitFile("visits", "privacy: {updates: masked}\narchitecture: {name: mlp}\nrounds: 3\n"+
			"max_attempts: 2\nlocal: {learning_rate: 1000000, epochs: 20, batch: 1}")
		f.visit(f.phones, 5, 10*time.Minute,
			func() bool { return f.job("visits").State == state.JobFailed })
		if !f.waitsFor("visits", "could not complete its task")() {
			t.Error(f.job("visits").Reason)
		}
	})
}

func TestMaskedDevicesTrainARecommender(t *testing.T) {
	tier.Long.Require(t)
	schema, err := schemas.ParseSchema([]byte(`{"name": "sales", "unit": "purchase", "label": "item",
		"baskets": true, "columns": [{"name": "at", "kind": "time", "required": true},
		{"name": "customer", "kind": "id", "min": 1, "max": 9, "owner": true, "required": true},
		{"name": "history", "kind": "sequence", "length": 4, "max": 30, "of": "item", "by": "customer"},
		{"name": "item", "kind": "id", "min": 1, "max": 30}]}`))
	if err != nil {
		t.Fatal(err)
	}
	withDevices(t, 1, schema, func(f *deviceFleet) {
		for i := range 9 {
			p := f.install(datasets.Parts{})
			f.must(p.open())
			for k, part := range []store.Part{store.Train, store.Train, store.Validation} {
				file := "at,customer,item\n"
				for n := 3 * k; n < 3*k+3; n++ {
					file += fmt.Sprintf("1999-12-%02d,%d,%d\n", n+1, i+1, i+n+1)
				}
				_, err := p.n.Store().Import(f.t.Context(), strings.NewReader(file),
					node.Source{Name: fmt.Sprint(k, ".csv"), Part: part})
				f.must(err)
			}
			f.must(p.n.Close())
			p.n = nil
		}
		f.submitFile("sales", "privacy: {updates: masked}\nrounds: 2\nminimum_validation_rows: 18")
		f.visit(f.phones, 5, time.Hour, f.finished("sales"))
		if rows := f.evaluatedRows(); len(rows) != 1 || rows[0] < 18 || f.job("sales").Release != 1 {
			t.Errorf("evaluated rows: %v; %s", rows, f.job("sales").Reason)
		}
		f.recount()
	})
}

// A masked job for shops warns of every node that the state lists for its table.
func TestTablesDoNotListDevices(t *testing.T) {
	tier.Long.Require(t)
	withDevices(t, 1, visits(t), func(f *deviceFleet) {
		f.installVisitors(3)
		f.submitFile("plain", plainUpdates+"rounds: 1\ngoal: 3\nminimum_validation_rows: 3")
		f.visit(f.phones, 3, time.Hour, f.finished("plain"))
		spec := visitsJob(f.t, f.cfg.Schema)
		settings, err := jobspec.Settings(spec)
		f.must(err)
		settings.Privacy.Updates, spec.MinimumCohort = mechanism.Masked, 3
		spec.Algorithm, err = jobspec.Encode(settings)
		f.must(err)
		spec.Protocol = state.SpecNeeds(spec)
		reply, err := f.Operator().SubmitJob(f.t.Context(), &choirv1.SubmitJobRequest{Spec: spec})
		f.must(err)
		if len(reply.Warnings) != 1 || !strings.Contains(reply.Warnings[0], "only devices are enrolled") {
			t.Error(reply.Warnings)
		}
	})
}
