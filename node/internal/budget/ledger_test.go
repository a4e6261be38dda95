package budget

import (
	"errors"
	"os"
	"testing"

	"choir.example/fedavg"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/job/protect"
	"choir.example/internal/testutil/tier"
	"choir.example/node/internal/fedtest"
	"choir.example/node/internal/nodetest"
	"choir.example/node/internal/policy"
	"choir.example/privacy/dp"
	choirv1 "choir.example/proto/choir/v1"
)

func openTestLedger(t *testing.T, dir string) *Ledger {
	t.Helper()
	return fedtest.Must(OpenLedger(dir, fedtest.Box(t, dir)))
}

// privateJob returns a job with an epsilon of 3 over the given number of rounds. A daily job has a
// window of three days.
func privateJob(name string, rounds int, daily bool) Job {
	spec := &choirv1.JobSpec{Name: name, Rounds: uint64(rounds)}
	p := fedavg.Privacy{Protect: "example", Epsilon: 3, Clip: .1, SampleRate: .5, Steps: 1}
	if daily {
		p.Window, spec.EveryMs, spec.EveryRounds = 3, 24*3600e3, 1
	}
	return Job{Spec: spec, Privacy: fedtest.Must(protect.Plan(p, 3)),
		Policy: policy.Rules{Epsilon: 3.5}}
}

func TestLedgerPaysOnceForAnEntryAndStopsAtTheBudget(t *testing.T) {
	t.Parallel()
	const day = 20_000
	dir, job, draws := t.TempDir(), privateJob("job", 3, false), 0
	l := openTestLedger(t, dir)
	if err := l.Admit(job, day); err != nil || l.ProtectsRows() {
		t.Fatalf("a new ledger: %v, protects rows: %v", err, l.ProtectsRows())
	}
	for round := range 3 {
		e, fresh, err := l.Enter(job, day, func() (protect.NoisedStats, error) {
			draws++
			return protect.NoisedStats{Units: 300}, nil
		})
		err = errors.Join(err, l.CheckRound(job, day), l.PayRound(job, day))
		if err != nil || e.Units != 300 || fresh != (round == 0) || draws != 1 {
			t.Fatalf("round %d: entry %+v after %d draws, fresh: %v, %v", round, e, draws, fresh, err)
		}
		l = openTestLedger(t, dir)
	}
	if s := l.Spent(job.Policy); s.Epsilon > 3 || s.Epsilon < 2.99 || !l.ProtectsRows() {
		t.Errorf("three rounds have spent %+v, want 3", s)
	}
	nodetest.WantError(t, l.Admit(privateJob("other", 3, false), day), "allows epsilon 3.5")
	job.Policy = policy.Rules{}
	nodetest.WantError(t, l.CheckRound(job, day), "spent budget on 3 rounds")
}

func TestLedgerStaysSmallOverYears(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	l, job, a := openTestLedger(t, t.TempDir()), privateJob("job", 2, true), JobAccount{}
	job.Spec.Algorithm = fedtest.Must(jobspec.Encode(&fedavg.Settings{Privacy: job.Privacy}))
	job.Declared = jobspec.Declare(job.Spec)
	for day := range dp.Day(730) {
		_, c := l.charges(job, 20_000+day)
		l.state, a.Days = l.state.with(l.state.totals().pay(c)), a.Days.Add(c.days, 1)
	}
	if err := l.pay(charge{}, "job", a); err != nil {
		t.Fatal(err)
	}
	if file, err := os.Stat(l.file.Path()); err != nil || file.Size() > 10_000 {
		t.Errorf("two years take %d bytes: %v", file.Size(), err)
	}
}
