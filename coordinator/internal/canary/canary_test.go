package canary

import (
	"strings"
	"testing"
	"time"

	"choir.example/internal/state"
	"choir.example/internal/telemetry/latency"
	choirv1 "choir.example/proto/choir/v1"
)

// served returns the report of a node whose predictions all took a millisecond.
func served(version uint64, requests, failed, examples, correct int64) *choirv1.Serving {
	times := make([]int64, latency.NumBuckets)
	times[latency.Bucket(time.Millisecond)] = requests - failed
	return &choirv1.Serving{Model: "toy", Canary: 3, Version: version, Requests: requests,
		Failed: failed, Latency: times, Examples: examples, Correct: correct}
}

// trying returns a state in which release 3 is a canary on some nodes, and the others keep release
// 2.
func trying() *state.State {
	s := state.New()
	for v := range uint64(3) {
		s.Releases["toy"] = append(s.Releases["toy"], state.Release{Model: "toy", Version: v + 1,
			Variants: []state.Variant{{Name: state.VariantFloat32, Published: true}}})
	}
	s.Releases["toy"][2].Canary = state.Canary{Percent: 10, After: 2}
	return s
}

func TestReports(t *testing.T) {
	var here, there Reports
	s, now := trying(), time.Unix(1000, 0)
	if refs := Running(s); len(refs) != 1 || refs[0].Model != "toy" || refs[0].Version != 3 {
		t.Fatalf("running: %v", refs)
	}
	// Node a has switched coordinators since its first report.
	here.Record(s, "a", []*choirv1.Serving{served(3, 10, 0, 0, 0)}, now.Add(-time.Minute))
	there.Record(s, "a", []*choirv1.Serving{served(3, 30, 1, 10, 9)}, now)
	here.Record(s, "b", []*choirv1.Serving{served(3, 5, 0, 10, 1)}, now)
	here.Record(s, "c", []*choirv1.Serving{served(2, 7, 0, 20, 20)}, now)
	ref := Running(s)[0]
	all := append(here.Of(ref, now), there.Of(ref, now)...)
	own, before := Sum(all, 3), Sum(all, 2)
	if own.Nodes != 2 || own.Requests != 35 || own.Failed != 1 || own.Examples != 20 ||
		own.Correct != 10 || own.LatencyUs != 1024 {
		t.Errorf("canary: %v", own)
	}
	if before.Nodes != 1 || before.Requests != 7 || before.Examples != 0 || before.Correct != 0 {
		t.Errorf("the release before: %v; outcomes of one node are nobody's business", before)
	}
	if got := here.Of(&choirv1.ReleaseRef{Model: "toy", Version: 4}, now); got != nil {
		t.Errorf("reports about another canary: %v", got)
	}
}

func TestReportsThatCannotBeTrue(t *testing.T) {
	s, now := trying(), time.Unix(1000, 0)
	for name, spoil := range map[string]func(x *choirv1.Serving){
		"another canary":         func(x *choirv1.Serving) { x.Canary = 2 },
		"another model":          func(x *choirv1.Serving) { x.Model = "other" },
		"more failed than asked": func(x *choirv1.Serving) { x.Failed = 11 },
		"fewer than nothing":     func(x *choirv1.Serving) { x.Requests, x.Latency = -1, []int64{-1} },
		"answers without a time": func(x *choirv1.Serving) { x.Latency = nil },
		"too many buckets":       func(x *choirv1.Serving) { x.Latency = append(x.Latency, 0) },
		"more right than known":  func(x *choirv1.Serving) { x.Correct = 11 },
		"a negative loss":        func(x *choirv1.Serving) { x.Loss = -1 },
		"numbers that overflow":  func(x *choirv1.Serving) { x.Examples = 1 << 62 },
	} {
		var r Reports
		x := served(3, 10, 0, 10, 10)
		r.Record(s, "a", []*choirv1.Serving{x}, now)
		if len(r.Of(Running(s)[0], now)) != 1 {
			t.Fatal("a plausible report was ignored")
		}
		r = Reports{}
		spoil(x)
		r.Record(s, "a", []*choirv1.Serving{x}, now)
		if got := r.Of(Running(s)[0], now); len(got) > 0 {
			t.Errorf("%s: %v", name, got)
		}
	}
}

func TestCompare(t *testing.T) {
	sum := func(requests, failed int64, us uint64, examples, correct int64) *choirv1.ServingSum {
		return &choirv1.ServingSum{Requests: requests, Failed: failed, LatencyUs: us,
			Examples: examples, Correct: correct}
	}
	before := sum(10_000, 10, 1024, 1000, 900)
	for name, c := range map[string]struct {
		canary, before *choirv1.ServingSum
		worse, unknown string
	}{
		"as good":   {sum(1000, 1, 1024, 100, 90), before, "", ""},
		"by chance": {sum(1000, 2, 2048, 100, 85), before, "", ""},
		"few requests": {sum(99, 99, 1024, 100, 0), before, "",
			"the canary have served 99 requests; at least 100 are needed"},
		"nothing to compare": {sum(1000, 0, 1024, 0, 0), sum(9, 0, 1024, 0, 0), "",
			"previous release have served 9 requests; at least 100"},
		"fails more": {sum(1000, 20, 1024, 100, 90), before,
			"2% of the canary's requests failed, against 0.1%", ""},
		"slower": {sum(1000, 1, 24_576, 100, 90), before,
			"latency was 24.576ms, against 1.024ms", ""},
		"slower, and fast enough": {sum(1000, 1, 8192, 100, 90), before, "", ""},
		"one request failed":      {sum(100, 1, 1024, 0, 0), sum(10_000, 0, 1024, 0, 0), "", ""},
		"less often right": {sum(1000, 1, 1024, 100, 80), before,
			"the canary's accuracy was 0.800, against 0.900", ""},
		"outcomes come later": {sum(1000, 1, 1024, 49, 49), before, "",
			"the canary has feedback on 49 predictions"},
		"few outcomes before": {sum(1000, 1, 1024, 1000, 0), sum(1000, 1, 1024, 49, 49), "",
			"the previous release has feedback on 49 predictions"},
		"few outcomes of both": {sum(1000, 1, 1024, 40, 0), sum(1000, 1, 1024, 40, 40), "",
			"the canary has feedback on 40 predictions"},
		"no outcomes at all": {sum(1000, 1, 1024, 0, 0), sum(10_000, 10, 1024, 0, 0), "", ""},
		"all failed before":  {sum(1000, 1, 1024, 0, 0), sum(1000, 1000, 0, 0, 0), "", ""},
	} {
		v := Compare(c.canary, c.before)
		if (v.Worse == "") != (c.worse == "") || (v.Unknown == "") != (c.unknown == "") ||
			!strings.Contains(v.Worse, c.worse) || !strings.Contains(v.Unknown, c.unknown) {
			t.Errorf("%s: %+v, want %q, %q", name, v, c.worse, c.unknown)
		}
	}
}
