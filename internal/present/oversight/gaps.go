package oversight

import (
	"cmp"
	"slices"
	"strings"

	"choir.example/internal/present/format"
	"choir.example/privacy/audit"
)

// Gap is a reason why an erasure is partial, in words.
type Gap struct {
	Why string
	Fix string // what the node's owner does about it
}

// GapOf words one of audit.Gaps.
func GapOf(name string) Gap {
	return cmp.Or(map[string]Gap{
		audit.GapColumn: {"a table has no owner column",
			"give its schema a column with owner: true and import its files again, or drop the table"},
		audit.GapCollisions: {"an owner column cannot tell customers apart",
			"drop the table, remove min and max of that column, and import the files again"},
		audit.GapRows: {"some rows have no owner",
			"import their files again with the owner column, and then destroy the rest with " +
				"choir data erase --ownerless --yes"},
		audit.GapPredictions: {"remembered predictions have no owner",
			"send the owner column with every prediction; earlier ones go after 24 hours, or with a " +
				"restart of the node"},
		audit.GapTrainer: {"the trainer may read data of its own",
			"erase the customer there by hand; only a node without a trainer, or with " +
				"trainer: {tables_only: true}, can sign \"done\""},
		audit.GapDamage: {"a table is damaged", "run choir data repair"},
	}[name], Gap{"gap " + format.OneLine(name), "a newer choir explains it"})
}

// gapsOf returns the gaps of a partial answer.
func gapsOf(gaps string) []string { return strings.Split(gaps, ",") }

func gapsText(gaps string) string {
	if gaps == "" {
		return "rows may be out of reach"
	}
	var texts []string
	for _, name := range gapsOf(gaps) {
		texts = append(texts, GapOf(name).Why)
	}
	return strings.Join(texts, "; ")
}

// LegacyDoneNote says what the answer of a node in Order.Unchecked is worth.
const LegacyDoneNote = `A "done" by the older rules says only that every table had an owner column. ` +
	`Rows without an owner and a trainer's own data may remain. Upgrade the node and the ` +
	`coordinators, and ask again with choir privacy erase --again ORDER --nodes NAME.`

// DescribeLegacyErasures points to so many erasures with such answers.
func DescribeLegacyErasures(erasures int) string {
	return "Nodes have answered " + format.Count(erasures, "erasure") + " by the older rules; " +
		"choir privacy erasures --all names them."
}

// Unchecked returns the nodes of an erasure that are neither checked nor outstanding.
func Unchecked(nodes, checked []string, open []Outstanding) []string {
	known := map[string]bool{}
	for _, node := range checked {
		known[node] = true
	}
	for _, n := range open {
		known[n.Node] = true
	}
	return slices.DeleteFunc(slices.Clone(nodes), func(node string) bool { return known[node] })
}

// Advice returns sentences that tell an officer how to close some orders, each once.
func Advice(orders ...Order) (lines []string) {
	gaps, older := map[string]bool{}, false
	for _, o := range orders {
		older = older || len(o.Unchecked) > 0
		for _, n := range o.Outstanding {
			if n.Outcome == audit.OutcomePartial {
				for _, name := range gapsOf(n.Gaps) {
					gaps[name] = true
				}
			}
		}
	}
	for _, name := range audit.Gaps() {
		g := GapOf(name)
		if gaps[name] {
			lines = append(lines, "Where "+g.Why+", ask the node's owner to "+g.Fix+".")
		}
	}
	if len(gaps) > 0 {
		lines = append(lines, "On a node, choir data show names its gaps. When they are closed, ask "+
			"again with choir privacy erase --again ORDER.")
	}
	if older {
		lines = append(lines, LegacyDoneNote)
	}
	return lines
}
