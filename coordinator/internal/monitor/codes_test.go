package monitor

import (
	"slices"
	"strings"
	"testing"

	"choir.example/internal/eval/livequality"
	"choir.example/internal/protocol/alertcode"
	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"
)

// sendCode makes nodes report a code, as a coordinator receives it.
func sendCode(code, subject string, nodes []Node) {
	for i := range nodes {
		nodes[i].Condition = livequality.Sanitize(&choirv1.Condition{
			Withheld: "its rows are protected",
			Codes:    []*choirv1.AlertCode{{Code: code, Subject: subject}}})
	}
}

func TestEveryCodeRaisesAnAlertThatNamesTheNode(t *testing.T) {
	want := map[string]string{"import": "warning import", "labels": "warning labels",
		"history": "warning history", "late_input": "critical late_input", "drift": "warning drift",
		"quality": "warning quality", "worse": "critical baseline"}
	for _, code := range alertcode.All() {
		w := newWorld()
		w.State.Policy.Masks.HideAmong = 2
		protect(w.job, `{"privacy": {"updates": "masked", "hide_among": 2}}`)
		if code == alertcode.Baseline {
			continue // see TestOnlyMostNodesRaiseABaselineWarning
		}
		sendCode(code, "buy", w.Nodes[2:3])
		_, own := w.assess().Node("n2")
		if len(own) != 1 || !matches(lines([]*choirv1.Concern{own[0].Concern})[0],
			want[code]+": node n2: *buy* → run choir node status on node n2") || want[code] == "" {
			t.Errorf("%s: %v", code, own)
		}
	}
}

func TestOnlyMostNodesRaiseABaselineWarning(t *testing.T) {
	w := newWorld()
	half := len(w.Nodes) / 2
	sendCode(alertcode.Baseline, "buy", w.Nodes[:half])
	if got := lines(w.assess().Overview.Concerns); len(got) > 0 {
		t.Errorf("with codes from half of the nodes: %q", got)
	}
	sendCode(alertcode.Baseline, "buy", w.Nodes[:half+1])
	got := lines(w.assess().Overview.Concerns)
	if len(got) != 1 || !matches(got[0], "warning baseline: *n0*buy is not clearly better") {
		t.Errorf("with codes from most nodes: %q", got)
	}
}

func TestCodesThatRaiseNoAlert(t *testing.T) {
	for name, change := range map[string]func(*world){
		"outside the list": func(w *world) { sendCode("price is 3", "buy", w.Nodes[:1]) },
		"an unknown model": func(w *world) { sendCode("drift", "sell", w.Nodes[:1]) },
		"under a cap": func(w *world) {
			sendCode("drift", "buy", w.Nodes[:1])
			w.State.Policy.Epsilon = "3"
		},
	} {
		w := newWorld()
		change(w)
		if _, own := w.assess().Node("n0"); len(own) > 0 {
			t.Errorf("%s: %v", name, own)
		}
	}
}

func TestACodeJoinsTheAlertOfTheSums(t *testing.T) {
	w := newWorld()
	w.validated(580_000, 300)
	sendCode("worse", "buy", w.Nodes[:1])
	got := lines(w.assess().Overview.Concerns)
	if len(got) != 1 || !matches(got[0], "critical baseline: *not clearly better*node n0: *worse") {
		t.Errorf("%q", got)
	}
}

func TestAMaskedTableHidesNoOtherTable(t *testing.T) {
	w := newWorld()
	n := w.Nodes[0]
	n.Report.Models[0].VerifiedOnly = true
	n.Condition.Models = nil
	n.Condition.MaskedTables = []string{"trips"}
	n.Condition.Tables[0].StillRefused = true
	o := w.assess().Overview
	if got := lines(o.Concerns); len(got) != 1 || !matches(got[0], "import: node n0: *orders") ||
		!strings.Contains(strings.Join(o.BlindSpots, "\n"), "of trips: masks hide them on 1 node") {
		t.Errorf("%q, %q", got, o.BlindSpots)
	}
}

func TestMaskRules(t *testing.T) {
	w := newWorld()
	w.job.Table = "plain"
	phases := map[string]string{"orders": state.JobPaused, "old": state.JobFinished}
	for name, phase := range phases {
		j := w.submit(name, day, &choirv1.JobSpec{Algorithm: []byte(masked)})
		j.Table = name
		j.State = phase
	}
	w.State.Tables = map[string]state.TableReports{
		"orders": {Copies: map[string][][]string{"sales": nil}}}
	if r := MaskRules(w.State); !r.AlertCodes || !slices.Equal(r.Tables, []string{"orders",
		"sales"}) {
		t.Error(r)
	}
	w.State.Policy.Epsilon = "3"
	if MaskRules(w.State).AlertCodes {
		t.Error("codes are allowed under a cap")
	}
}
