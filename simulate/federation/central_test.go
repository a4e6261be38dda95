package federation

import (
	"io"
	"strings"
	"testing"
	"time"

	"choir.example/internal/data/datasets"
	"choir.example/internal/data/schemas"
	"choir.example/internal/testutil/tier"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

const centralNoise = "privacy: {protect: node, epsilon: 8}\n"

// wantOneAdmissionEach checks that no device was admitted to two rounds.
func (f *deviceFleet) wantOneAdmissionEach() {
	seen := map[string]bool{}
	for _, r := range logged[*audit.Admitted](f) {
		for _, name := range r.Devices {
			if seen[name] {
				f.t.Errorf("%s was admitted again in round %d", name, r.Round)
			}
			seen[name] = true
		}
	}
}

func TestCentralNoiseSurvivesAFailover(t *testing.T) {
	tier.Costly.Require(t)
	withDevices(t, 3, visits(t), func(f *deviceFleet) {
		f.installVisitors(9)
		reply := f.submitFile("job", centralNoise+"rounds: 2\ngoal: 4")
		if !strings.Contains(strings.Join(reply.Warnings, " "), "need 12 devices, but there are 9") {
			t.Errorf("warnings: %q", reply.Warnings)
		}
		f.installVisitors(7)
		f.visit(f.phones, 2, time.Hour, func() bool {
			rounds := f.job("job").Rounds
			return len(rounds) > 1 && rounds[1].Accepted >= 2
		})
		f.Kill(f.Leader(f.t.Context()))
		f.visit(f.phones, 2, time.Hour, f.finished("job"))
		f.wantOneAdmissionEach()
		for i, r := range logged[*audit.RoundClosed](f) {
			if r.Round != uint64(i) || r.Weight != int64(r.Count) || r.EvalExamples != 0 {
				t.Errorf("%+v", r)
			}
		}
		job := f.job("job")
		if job.Release != 1 || job.Usage != nil || job.Epsilon < 7.9 || job.Epsilon > 8 {
			t.Errorf("%v", job)
		}
		f.recount()
	})
}

// Equal jobs on devices without rows have equal exact sums, but different results.
func TestCentralNoiseIsAddedToEverySum(t *testing.T) {
	tier.Long.Require(t)
	withDevices(t, 1, visits(t), func(f *deviceFleet) {
		for range 4 {
			f.connect(f.install(datasets.Parts{Validation: noisyRows(f.rng, 1, false)}))
		}
		for _, name := range []string{"one", "two"} {
			f.submitFile(name, centralNoise+"rounds: 1\ngoal: 2")
			f.until("the job finishes", 2*time.Minute, f.finished(name))
		}
		r := logged[*audit.RoundClosed](f)
		if r[0].Model == r[1].Model || r[1].Strategy == r[3].Strategy {
			t.Errorf("no secret noise in %+v", r[1])
		}
	})
}

func TestCentralNoiseAfterARestore(t *testing.T) {
	tier.Long.Require(t)
	withDevices(t, 1, visits(t), func(f *deviceFleet) {
		f.installVisitors(4)
		f.submitFile("job", centralNoise+"rounds: 1\ngoal: 2")
		f.visit(f.phones, 1, time.Hour, func() bool {
			rounds := f.job("job").Rounds
			return len(rounds) > 1 && rounds[1].Accepted == 1
		})
		backup := f.backup(f.t)
		f.visit(f.phones, 1, time.Hour, f.finished("job"))
		f.disconnectAll()
		f.restore(backup)
		end := time.Now().Add(5 * time.Minute)
		f.visit(f.phones, 2, time.Hour, func() bool { return time.Now().After(end) })
		if n := len(logged[*audit.Admitted](f)); n != 3 {
			t.Errorf("%d admissions, want the 3 of the backup", n)
		}
		f.installVisitors(2)
		f.connect(f.phones[4])
		f.connect(f.phones[5])
		f.until("the job finishes", 2*time.Minute, f.finished("job"))
		f.wantOneAdmissionEach()
	})
}

// The statistics round of counts is free, so every device still contributes its pairs.
func TestCentralNoiseOnCounts(t *testing.T) {
	tier.Long.Require(t)
	schema, err := schemas.ParseSchema([]byte(`{"name": "purchases", "unit": "purchase",
		"label": "item", "columns": [
		{"name": "customer", "kind": "id", "max": 99, "owner": true, "required": true},
		{"name": "at", "kind": "time", "required": true},
		{"name": "history", "kind": "sequence", "length": 2, "max": 12, "of": "item", "by": "customer"},
		{"name": "item", "kind": "id", "min": 1, "max": 12, "required": true}]}`))
	if err != nil {
		t.Fatal(err)
	}
	const file = "customer,at,item\n1,1000,3\n1,1001,7\n"
	withDevices(t, 1, schema, func(f *deviceFleet) {
		rows := make([]schemas.Row, 2) // WriteCSV supplies the values
		f.install(datasets.Parts{Validation: rows})
		for range 11 {
			f.install(datasets.Parts{Train: rows})
		}
		_, err := f.Operator().SubmitJob(f.t.Context(), &choirv1.SubmitJobRequest{
			Spec: f.deviceSpec("job", centralNoise), FitDuration: true,
			Validation: []byte(file)})
		f.must(err)
		f.visit(f.phones, 2, time.Hour, f.finished("job"))
		closed := logged[*audit.RoundClosed](f)
		if job := f.job("job"); len(closed) != 2 || closed[1].Count != 12 || job.Release != 1 {
			t.Errorf("%v", job)
		}
	}, func(cfg *FederationConfig) {
		cfg.WriteCSV = func(w io.Writer, _ []schemas.Row) error {
			_, err := io.WriteString(w, file)
			return err
		}
	})
}
