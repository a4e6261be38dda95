package monitor

import (
	"strings"
	"testing"

	"choir.example/internal/eval/livequality"
)

func TestLateInputsReplaceTheAlertsThatTheyCause(t *testing.T) {
	for _, worsen := range []func(*world){
		func(w *world) { degradation(w.Nodes...) }, func(w *world) { w.guess(100) },
	} {
		w := newWorld()
		worsen(w)
		w.drift(w.Nodes[3], "fee", day)
		w.drift(w.Nodes[3], "price", day)
		w.Nodes[0].Condition.Models[0].LateInputs = []string{"fee"}
		w.Nodes[1].Condition.Models[0].LateInputs = strings.Fields("fee t\x1bag \x00 a b c d e ninth")
		w.Nodes[2].Condition.Models[0].StaleHistory = true
		for i := range w.Nodes {
			w.Nodes[i].Condition = livequality.Sanitize(w.Nodes[i].Condition)
		}
		o := w.assess().Overview
		got := lines(o.Concerns)
		if len(got) != 3 || len(o.BlindSpots) > 0 || !matches(strings.Join(got, "\n"),
			"critical late_input: 2 nodes (n0, n1): inputs fee, tag, a, b, c, d, e of buy*update daily*"+
				"history: node n2: *import or post*drift: column price") {
			t.Errorf("%q, %q", got, o.BlindSpots)
		}
		protect(w.job, masked)
		o = w.assess().Overview
		if len(o.Concerns) > 0 || !matches(strings.Join(o.BlindSpots, ""), "node status --check") {
			t.Errorf("masked: %v, %q", o.Concerns, o.BlindSpots)
		}
	}
}

func TestALiveMetricOfImportedRowsSaysSo(t *testing.T) {
	w := newWorld()
	w.Nodes[0].Condition.Models[0].Logged = false
	const want = "served predictions of buy: on 1 node, the live metric scores imported rows instead"
	if got := w.assess().Overview.BlindSpots; len(got) != 1 || got[0] != want {
		t.Error(got)
	}
}
