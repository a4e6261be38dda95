package auditreport

import (
	"runtime"
	"testing"
	"time"

	"choir.example/internal/testutil/audittest"
	"choir.example/internal/testutil/tier"
	"choir.example/privacy/audit"
)

func verify(t testing.TB, file []byte, root string) audit.Report {
	r := audit.Verify(file, root, audittest.StartTime.Add(time.Hour))
	if !r.OK {
		t.Fatal(r.Checks)
	}
	return r
}

// Allocations would reveal it if the verifier copied a table of all jobs in each round.
// TestLedgerSumsNoJobTwice in privacy/audit covers the sums.
func TestVerifyAllocatesInProportionToJobs(t *testing.T) {
	tier.Long.Require(t)
	perJob := func(jobs int) uint64 {
		b, root := audittest.Generate(t, audittest.Config{Nodes: 2, Jobs: jobs, Rounds: 2})
		file := b.Encode()
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		verify(t, file, root)
		runtime.ReadMemStats(&after)
		return (after.TotalAlloc - before.TotalAlloc) / uint64(jobs)
	}
	if few, many := perJob(50), perJob(500); many > few*5/4 {
		t.Errorf("a job takes %d bytes among 50, and %d among 500", few, many)
	}
}

func TestDailyJobVerifiesWithItsPeriods(t *testing.T) {
	b, root := audittest.Generate(t,
		audittest.Config{Nodes: 3, Jobs: 1, Rounds: 200, RoundsPerDay: 2, Window: 7})
	r := verify(t, b.Encode(), root)
	if len(r.Spending) != 3 || r.Delta != 1e-5 {
		t.Fatalf("spending at delta %v: %v", r.Delta, r.Spending)
	}
	s := r.Spending[2]
	// The 14 periods are six days that missed early rounds, the first day (which was also charged
	// for statistics), one range of the many days that were charged for 14 rounds, and six days
	// that are still in the window.
	first, last := s.Periods[0], s.Periods[len(s.Periods)-1]
	if s.Epsilon < .95 || s.Epsilon > 1 || s.Base != 0 || len(s.Periods) != 14 ||
		first.From.String() != "2026-02-24" || last.To.String() != "2026-06-10" {
		t.Errorf("100 days from 2 March: %+v", s)
	}
}
