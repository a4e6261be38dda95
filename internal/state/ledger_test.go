package state_test

import (
	"crypto/ed25519"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"choir.example/internal/state"
	"choir.example/privacy/audit"
	"choir.example/privacy/dp"
	choirv1 "choir.example/proto/choir/v1"
)

// privateAlgorithm holds the settings of the algorithm named "private" in transcripts.
const privateAlgorithm = `{"privacy":{"protect":"example"}}`

var privacyForm = regexp.MustCompile(`\$(price|officer|decide)\(([^)]*)\)`)

// privacy expands these macros:
//
//   - $price(10) is a privacy cost of 10 at every Rényi order.
//   - $officer(olga) is the fingerprint of olga's key.
//   - $decide(olga 1 approve JOB) is olga's decision number 1.
//
// Besides "approve JOB", a decision can be:
//
//   - "halt JOB", "cap 25" or "officer optional";
//   - "misread JOB", which approves different job terms;
//   - "forged JOB", a halt that was altered into an approval;
//   - "masks 3+1", which requires hide_among 3 and one colluder, until "masks optional";
//   - "approve JOB +2..9", which covers two added rounds and expires after day 9;
//   - "update JOB", which approves the job's pending update.
func (e *telling) privacy(text string) string {
	price := func(text string) []int64 {
		n, _ := strconv.ParseInt(text, 10, 64)
		return slices.Repeat([]int64{n}, dp.Orders)
	}
	return privacyForm.ReplaceAllStringFunc(text, func(m string) string {
		p := privacyForm.FindStringSubmatch(m)
		switch p[1] {
		case "price":
			return strings.ReplaceAll(fmt.Sprint(price(p[2])), " ", ",")
		case "officer":
			return quoted(digestOf(string(keyOf(p[2]))))
		}
		w := strings.Fields(p[2])
		d := &audit.Decision{Cluster: "shop", Officer: w[0], Action: audit.DecidePolicy}
		d.Number, _ = strconv.ParseUint(w[1], 10, 64)
		switch w[2] {
		case "cap":
			d.Epsilon, d.Cap = w[3], price(w[3])
		case "masks":
			fmt.Sscanf(w[3], "%d+%d", &d.Masks.HideAmong, &d.Masks.Colluders)
			d.LiftsMasks = w[3] == "optional"
		case "approve":
			d.Action, d.Job, d.Terms = audit.DecideApprove, w[3], e.before.Jobs[w[3]].Terms
			if len(w) > 4 {
				d.Limits.Set = true
				fmt.Sscanf(w[4], "+%d..%d", &d.Limits.Added, &d.Limits.Until)
			}
		case "update":
			d.Action, d.Job, d.Terms = audit.DecideApprove, w[3], e.before.Jobs[w[3]].Update.Terms
		case "misread":
			d.Action, d.Job = audit.DecideApprove, w[3]
		case "halt", "forged":
			d.Action, d.Job = audit.DecideHalt, w[3]
		}
		d.Sign(ed25519.NewKeyFromSeed(digestOf("key of " + w[0])))
		if w[2] == "forged" {
			d.Action, d.Terms = audit.DecideApprove, e.before.Jobs[w[3]].Terms
		}
		return quoted(audit.Encode(d))
	})
}

func TestPrivateJobsRefuseWhatNeedsEvaluations(t *testing.T) {
	for key, change := range map[string]func(*choirv1.JobSpec){
		"canary":        func(s *choirv1.JobSpec) { s.CanaryPercent = 10 },
		"stop_early":    func(s *choirv1.JobSpec) { s.Patience = 2 },
		"release: best": func(s *choirv1.JobSpec) { s.Release = "best" },
	} {
		s := usual()
		s.Name, s.Model, s.MinimumCohort, s.Algorithm = "j", "m", 1, []byte(privateAlgorithm)
		change(s)
		if got := text(state.CheckSpec(s)); !strings.Contains(got, key+" needs evaluation on the nodes") {
			t.Errorf("%s: %s", key, got)
		}
	}
}
