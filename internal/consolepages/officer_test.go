package consolepages

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"choir.example/internal/job/mechanism"
	"choir.example/internal/present/oversight"
	"choir.example/internal/state"
	"choir.example/privacy/audit"
	"choir.example/privacy/dp"
)

// timed is a source with a clock.
type timed struct {
	fixed
	now time.Time
}

func (s timed) Now() time.Time { return s.now }

var newYear = time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)

// runDaily charges nodes for a job with a window of two days. On day i the job runs rounds(i)
// rounds.
func runDaily(t *testing.T, s *state.State, nodes []string, days int, rounds func(i int) int) {
	price, budget := dp.Gaussian(10, 1), dp.Budget(8, 1e-5)
	p, err := json.Marshal(mechanism.Privacy{Protect: "example", Epsilon: 8, Window: 2})
	if err != nil {
		t.Fatal(err)
	}
	s.Ledger.Read(&audit.JobTerms{Job: "daily", Privacy: string(p), EntryPrice: price[:],
		RoundPrice: price[:], Budget: budget[:]})
	var round uint64
	for i := range days {
		s.Ledger.Read(&audit.Dated{TimeMS: newYear.AddDate(0, 0, i).UnixMilli()})
		for range rounds(i) {
			round++
			s.Ledger.Read(&audit.RoundOpened{Job: "daily", Round: round, Cohort: nodes})
		}
	}
}

func TestOfficerSeesWhatAwaitsApproval(t *testing.T) {
	s := site(t)
	want(t, page(t, s, "/officer"), "Jobs do not require approval", "approval</dt><dd>0<",
		"recalls</dt><dd>0<")
	s.state.Policy = state.Policy{Required: true, Epsilon: "8", Delta: "1e-05"}
	s.state.Jobs["over"] = &state.Job{Name: "over", State: state.JobFinished}
	s.state.Log = audit.NewLog([][]byte{audit.Encode(&audit.JobSubmitted{Job: "purchase"}),
		audit.Encode(&audit.JobTerms{Job: "purchase", Purpose: hostile, Rounds: 5,
			Scope: audit.Scope{Model: "shop", Table: "visits", Columns: []string{"pregnant"}}})})
	body := page(t, s, "/officer")
	want(t, body, "The cap is epsilon 8", "choir job approve purchase", "pregnant (table visits)",
		"at most 5", "&lt;script&gt;")
	never(t, body, "<script>", "approve over")

	j := s.state.Jobs["purchase"]
	j.Approved, j.Limits = "olga", audit.Limits{Set: true, Until: int64(dp.DayOf(newYear))}
	want(t, page(t, timed{s, newYear.AddDate(0, 0, -1)}, "/officer"), "approval</dt><dd>0<",
		`"Approval"><span>olga <`, "until 2026-01-01")
	want(t, page(t, timed{s, newYear.AddDate(0, 0, 1)}, "/officer"), "was approved only until",
		">awaited<")
	j.State = state.JobFinished
	want(t, page(t, timed{s, newYear.AddDate(0, 0, 1)}, "/officer"), `"Approval"><span>olga <`)
}

func TestOfficerSeesProtectionAndRegroupings(t *testing.T) {
	s, submitted := site(t), &audit.JobSubmitted{Job: "purchase"}
	s.state.Log = logOf(submitted,
		&audit.JobTerms{Job: "purchase", Masks: audit.Masks{HideAmong: 3, Colluders: 1}},
		&audit.JobControlled{Job: "purchase", Action: "pause"},
		&audit.Acted{Role: "operator", Name: "ada", TimeMS: newYear.UnixMilli()},
		&audit.JobControlled{Job: "purchase", Action: audit.ActionRegroup})
	body := page(t, s, "/officer")
	want(t, body, ">masked<", "hidden among 3, 1 colluder", "Regroupings</dt><dd>1<",
		`"/records/4">2026-01-01 12:00<`, "operator ada")
	never(t, strings.ToLower(body), "epsilon", "0.000")

	s.state.Log = logOf(submitted,
		&audit.JobTerms{Job: "purchase", Privacy: `{"protect":"example","epsilon":3,"delta":1e-5}`})
	want(t, page(t, s, "/officer"), ">unmasked<", ">private<", "epsilon 3")
}

func TestOfficerSeesOpenOrders(t *testing.T) {
	s, nodes := site(t), []string{"n1", "n2", "n3"}
	s.state.Orders = audit.Orders{}.
		With(&audit.Order{Number: 1, Action: audit.OrderErase, Nodes: nodes[:1]}, 1, nodes).
		With(&audit.Order{Number: 2, Action: audit.OrderErase, Nodes: nodes[:2], Reason: hostile},
			2, nodes).
		With(&audit.Order{Number: 3, Action: audit.OrderRecall, Model: "shop", Version: 1}, 3, nodes).
		Confirmed(&audit.OrdersConfirmed{Confirmations: []audit.Confirmation{
			{Node: "n1", Order: 1, Outcome: audit.OutcomeDone},
			{Node: "n2", Order: 2, Outcome: audit.OutcomeCancelled},
			{Node: "n1", Order: 3, Outcome: audit.OutcomeDone}}})
	body := page(t, s, "/officer")
	want(t, body, ">n1 (no response yet), n2 (refused by the node owner)<", "recall release 1 of shop",
		"1 of 3", ">n2 (no response yet), n3 (no longer a member)<")
	never(t, body, "Order 1<", "<script>")

	s.state.Orders = s.state.Orders.Confirmed(&audit.OrdersConfirmed{
		Confirmations: []audit.Confirmation{{Node: "n2", Order: 3, Outcome: audit.OutcomeDone}}})
	never(t, page(t, s, "/officer"), "recall release") // only the former member is left
}

func TestOfficerSeesWhyAnErasureIsPartial(t *testing.T) {
	s, nodes := site(t), []string{"n1", "n2"}
	s.state.Orders = audit.Orders{}.
		With(&audit.Order{Number: 1, Action: audit.OrderErase, Nodes: nodes}, 1, nodes).
		Confirmed(&audit.OrdersConfirmed{Confirmations: []audit.Confirmation{
			{Node: "n1", Order: 1, Outcome: audit.OutcomeDone},
			{Node: "n2", Order: 1, Outcome: audit.OutcomePartial, Gaps: audit.GapRows}}})
	want(t, page(t, s, "/officer"), "n2 (partial: some rows were stored without their customer id)",
		"import the export again", "without a customer are not searched",
		"confirmed 1 erasure under the weaker rules")
}

func TestOfficerSeesWhereRowsMayRemain(t *testing.T) {
	s, phone := site(t), []string{"device-" + strings.Repeat("0", 28)}
	s.state.Moves, s.state.Orders = audit.MovesOf([]audit.Record{
		&audit.RowsMoved{Node: "n3", Successor: "n1"},
		&audit.Order{Number: 1, Action: audit.OrderErase, Nodes: phone},
		&audit.Order{Number: 2, Action: audit.OrderClose, Nodes: phone}})
	want(t, page(t, s, "/officer"), "no open erasure", "Unfinished moves: n3 to n1",
		"unverified, so rows may remain: "+phone[0], "search only for the given id", "move files")
}

func TestOfficerSeesPeriods(t *testing.T) {
	s := site(t)
	runDaily(t, s.state, []string{"n1"}, 2, func(int) int { return 1 })
	paid := func(n int64) string {
		return oversight.FormatEpsilon(dp.Gaussian(10, 1).Times(n).Epsilon(1e-5))
	}
	want(t, page(t, s, "/officer"), "2025-12-31: "+paid(1), "2026-01-01: "+paid(2),
		"2026-01-02: "+paid(1), "If a customer returns")
	never(t, page(t, s, "/officer"), "/officer/n2")
	want(t, page(t, s, "/officer/n1"), `2026-01-01</td><td class="n">`+paid(2))
	want(t, page(t, s, "/officer/n2"), "No differentially private job has charged")
	if w, _ := get(t, s, http.MethodGet, "/officer/n9"); w.Code != http.StatusNotFound {
		t.Errorf("an unknown node: %d", w.Code)
	}
}

func TestOfficersPageIsBounded(t *testing.T) {
	s := site(t)
	var nodes []string
	for i := range 1000 {
		nodes = append(nodes, fmt.Sprintf("a%04d", i))
		s.state.Nodes[nodes[i]] = state.Node{}
	}
	s.state.Policy.Required = true
	for i := range 200 {
		name := fmt.Sprintf("job%03d", i)
		s.state.Jobs[name] = &state.Job{Name: name, State: state.JobRunning}
		s.state.Orders = s.state.Orders.With(
			&audit.Order{Number: uint64(i + 1), Action: audit.OrderErase, Nodes: nodes}, 1, nodes)
	}
	runDaily(t, s.state, nodes[:100], 400, func(i int) int { return 1 + i%3 })
	body := page(t, s, "/officer")
	if n := strings.Count(body, ": up to "); len(body) > 30<<10 || n != sectionRows*periodLines {
		t.Errorf("%d bytes, %d merged periods", len(body), n)
	}
	want(t, body, "and 997 more", "Order 200<", "?jobs=5", "?orders=5", "?nodes=10", "?approved=10")
	want(t, page(t, s, "/officer?jobs=195&orders=195&nodes=90"), "job199", "Order 1<", "/a0099")
	want(t, page(t, s, "/officer/a0000"), "?from=100")
}

func TestOfficerSeesEndedJobs(t *testing.T) {
	s := site(t)
	s.state.Jobs["private"] = &state.Job{Name: "private", State: state.JobFinished}
	s.state.Log = logOf(&audit.JobSubmitted{Job: "private"},
		&audit.JobTerms{Job: "private", Privacy: `{"protect":"example","epsilon":3,"delta":1e-5}`})
	j := s.state.Jobs["purchase"]
	j.State = state.JobStopped
	j.Halted = "halted by olga"
	want(t, page(t, s, "/officer"), j.Halted, "release 1</a> is in service", "epsilon 3",
		"not required")
	s.state.Releases["shop"][0].Recalled = 1
	never(t, page(t, s, "/officer"), "in service")
}
