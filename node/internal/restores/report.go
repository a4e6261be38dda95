package restores

import (
	"cmp"
	"fmt"
	"strings"

	"choir.example/internal/alerts"
	"choir.example/internal/present/advice"
	"choir.example/internal/present/format"
	"choir.example/internal/present/oversight"
	"choir.example/internal/present/overview"
)

// The values of Report.OrdersCheck. It is empty after a restore of the node's own backup.
const (
	ordersPending = "pending" // no coordinator has replied yet
	ordersUnknown = "unknown" // the coordinators are too old, or have not recorded the succession
	ordersHeld    = "held"    // this node has not taken over the old node's privacy ledger
	ordersChecked = "checked"
)

// The values of Report.Token. It is empty unless the backup's HTTP token differed from the node's.
const (
	tokenAdopted = "adopted"
	tokenKept    = "kept"
)

// Report says what a restored backup lacks. It names no customer, and stays on the node.
type Report struct {
	// These fields describe the latest restore. The oldest backups have no node and no date.
	Node       string   `json:"node,omitempty"`
	Date       string   `json:"date,omitempty"`
	OtherNode  bool     `json:"other_node"`
	ErasedOn   []string `json:"erased_on,omitempty"` // dates of the erasures that were applied again
	ErasedRows int      `json:"erased_rows"`
	Kept       []string `json:"schema_kept,omitempty"` // what the replaced tables have added
	Token      string   `json:"http_token,omitempty"`  // what became of the node's HTTP token

	// These fields also cover earlier restores that are not settled.
	OrdersCheck string   `json:"orders_check,omitempty"`
	Orders      []uint64 `json:"orders,omitempty"`       // those that an officer must repeat
	Unconfirmed []string `json:"unconfirmed,omitempty"`  // where and when the owner may have erased
	Lacks       []string `json:"schema_lacks,omitempty"` // against the replaced tables
	JobsNeed    []string `json:"jobs_need,omitempty"`
	// RepeatedAs maps the orders that an officer has repeated to the new, pending orders.
	RepeatedAs map[uint64]uint64 `json:"repeated_as,omitempty"`
}

// Step is a problem that remains after a restore, and its fix.
type Step struct {
	Text string
	Fix  advice.Text
}

// Steps returns what remains to be done. It is empty once the restore is settled.
func (r *Report) Steps() (all []Step) {
	add := func(open bool, text string, fix ...any) {
		if open {
			all = append(all, Step{format.OneLine(text), advice.New(fix...)})
		}
	}
	confirm := advice.New(", then run ", advice.Choir("node erasures --confirm-restore"))
	if len(r.Orders) > 0 {
		add(true, "the backup may lack erasure "+oversight.OrderNumbers(r.Orders),
			oversight.AskToRepeat(r.Orders))
	}
	add(len(r.RepeatedAs) > 0, oversight.DescribeRepeats(r.RepeatedAs),
		"keep the node running; it confirms five minutes after the delay that ",
		advice.Choir("node erasures"), " shows")
	add(r.OrdersCheck == ordersPending, "officers' erasure orders have not been checked yet",
		"start the node, and let it reach a coordinator")
	add(r.OrdersCheck == ordersHeld, "officers' erasure orders cannot be checked yet",
		"have an operator revoke the old node, and take over its privacy ledger; see ",
		advice.Choir("node succeed --help"))
	add(r.OrdersCheck == ordersUnknown && r.Unconfirmed != nil,
		"the coordinators cannot list the old node's erasure orders",
		"ask an officer to issue its later orders for this node")
	add(r.Unconfirmed != nil,
		"this node cannot know which customers you erased "+strings.Join(r.Unconfirmed, ", or "),
		"repeat those erasures with ", advice.Choir("data erase --owner ID"), confirm)
	add(r.Lacks != nil, strings.Join(r.Lacks, "; "),
		"if you need the replaced schema, set it with ", advice.Choir("data schema FILE"), confirm)
	add(r.JobsNeed != nil, strings.Join(r.JobsNeed, "; "),
		"run ", advice.Choir("data schema --accept"))
	return all
}

func (r *Report) backup() string {
	return format.OneLine("the backup of " + cmp.Or(r.Node, "an unknown node") + " from " +
		cmp.Or(r.Date, "an unknown date"))
}

// Lines says what the restore has done.
func (r *Report) Lines() []string {
	lines := []string{"restored " + r.backup()}
	if r.ErasedOn != nil {
		lines = append(lines, fmt.Sprintf("applied this node's erasures of %s again, and left out %s",
			overview.Names(r.ErasedOn), format.Count(r.ErasedRows, "row")))
	}
	for _, kept := range r.Kept {
		lines = append(lines, "kept from the replaced "+format.OneLine(kept))
	}
	switch r.Token {
	case tokenAdopted:
		lines = append(lines, "http.token is now the backup's token, so the old node's clients "+
			"keep working; if others may have the old machine, delete the file and restart the "+
			"node")
	case tokenKept:
		lines = append(lines, "this node keeps its own http.token; clients that use the backup's "+
			"token need the new one")
	}
	if r.OtherNode {
		lines = append(lines,
			fmt.Sprintf("if this node replaces a lost one, the operator runs %s, and an officer closes "+
				"that node's open orders with %s", advice.Choir("cluster revoke NAME"),
				advice.Choir("privacy close NAME --reason TEXT")),
			fmt.Sprintf("masked jobs then need %s, and peers need the new pin that %s prints",
				advice.Choir("job regroup --all"), advice.Choir("node fingerprint")))
	}
	return lines
}

// alerts returns one alert for all steps, or none.
func (r *Report) alerts() []alerts.Alert {
	var texts []string
	var fixes []advice.Text
	for _, s := range r.Steps() {
		texts, fixes = append(texts, s.Text), append(fixes, s.Fix)
	}
	if texts == nil {
		return nil
	}
	alert := alerts.Alert{Code: overview.Restore,
		Text: r.backup() + " was restored, but " + strings.Join(texts, "; ")}
	return []alerts.Alert{alert.WithFix(advice.Join(fixes, "; "))}
}
