package oversight

import (
	"slices"
	"strings"

	"choir.example/internal/present/advice"
	"choir.example/internal/present/format"
	"choir.example/privacy/audit"
)

// Gap describes why a node could only partially erase a customer, and how to fix that.
type Gap struct {
	Why string
	Fix advice.Text // what the node owner should do, as an imperative
}

// GapOf returns the explanation and the fix for one reason why an erasure was only partial. The
// name is one of those in [audit.Gaps].
func GapOf(name string) Gap {
	gap := func(why string, fix ...any) Gap { return Gap{why, advice.New(fix...)} }
	switch name {
	case audit.GapColumn:
		return gap("a table has no owner column",
			"add a column with owner: true to the table's schema and import its files again, or drop ",
			"the table; if it describes no customers, as with daily totals, declare that with ",
			advice.Choir("data schema --no-customers --table NAME"))
	case audit.GapCollisions:
		return gap("an owner column cannot distinguish all customers",
			"drop the table, remove min and max from that column, and import the files again")
	case audit.GapRows:
		return gap("some rows were stored without their customer id",
			"import the export again with its owner column, or delete the import that predates ",
			"that column with ", advice.Choir("data delete ID"))
	case audit.GapPredictions:
		return gap("stored predictions have no customer id",
			"upgrade the node, which then finds predictions by the customer's orders")
	case audit.GapTrainer:
		return gap("the external trainer may read its own data",
			"erase the customer from the trainer's data manually; a node can confirm a complete ",
			"erasure only if it has no trainer or sets trainer: {tables_only: true}")
	case audit.GapDamage:
		return gap("a table is damaged", "run ", advice.Choir("data repair"))
	}
	return gap("unknown cause "+format.OneLine(name), "upgrade choir to get an explanation")
}

// gapsOf splits the comma-separated reasons (gaps) that a node reports when it could erase a
// customer only partially.
func gapsOf(gaps string) []string { return strings.Split(gaps, ",") }

func gapsText(gaps string) string {
	if gaps == "" {
		return "the node may still hold rows of the customer that it could not identify"
	}
	var texts []string
	for _, name := range gapsOf(gaps) {
		texts = append(texts, GapOf(name).Why)
	}
	return strings.Join(texts, "; ")
}

// LegacyDoneNote explains to users that older versions of choir checked less before they confirmed
// an erasure as "done". It applies to the nodes in [Order.Unchecked].
func LegacyDoneNote() advice.Text {
	return advice.New(`An erasure that is "done" by the older rules confirms only that every table `,
		"had an owner column. Rows without a customer id and a trainer's own data may remain. ",
		"Upgrade the node and the coordinators, then repeat the order with ",
		advice.Choir("privacy erase --again ORDER --nodes NAME --owner-file FILE"), ".")
}

// DelayNote explains why nodes do not confirm a new erasure order at once.
const DelayNote = "A node confirms an erasure only after the waiting period in which its owner " +
	"can cancel it. This takes 72 hours, unless the owner has changed it."

// DescribeLegacyErasures returns a sentence about erasures that nodes confirmed under the weaker
// rules of an older version of choir (see [LegacyDoneNote]). The sentence gives their number and
// the command that lists them.
func DescribeLegacyErasures(erasures int) advice.Text {
	return advice.New("Nodes have confirmed ", format.Count(erasures, "erasure"),
		" under the weaker rules of an older version of choir; run ",
		advice.Choir("privacy erasures --all"), " to list them.")
}

// Unchecked returns the nodes that confirmed an erasure under the weaker rules of an older version
// of choir; see [LegacyDoneNote].
//
// `nodes` lists all nodes that the erasure order applies to. `checked` lists the nodes that
// confirmed under the current rules, and `open` lists the nodes that are still outstanding.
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

// Advice returns sentences that tell an officer how to get the given orders completed. Each
// sentence appears at most once.
func Advice(orders ...Order) (lines []advice.Text) {
	add := func(parts ...any) { lines = append(lines, advice.New(parts...)) }
	if slices.ContainsFunc(orders, Order.awaitsDelay) {
		add(DelayNote)
	}
	gaps, older := map[string]bool{}, false
	for _, o := range orders {
		older = older || len(o.Unchecked) > 0
		for _, n := range o.Outstanding {
			if n.Outcome == audit.OutcomePartial && !n.IsPending() {
				for _, name := range gapsOf(n.Gaps) {
					gaps[name] = true
				}
			}
		}
	}
	for _, name := range audit.Gaps() {
		g := GapOf(name)
		if gaps[name] {
			add("If ", g.Why, ", ask the node's owner to ", g.Fix, ".")
		}
	}
	if len(gaps) > 0 {
		add("Run ", advice.Choir("data show --owner ID"), " on a node to see what prevents a ",
			"complete erasure there. Once that is fixed, repeat the order with ", repeatCommand(""), ".")
	} else if slices.ContainsFunc(orders, Order.needsRepeat) {
		add("To repeat an order, run ", repeatCommand(""), ".")
	}
	if slices.ContainsFunc(orders, Order.awaitsFormerMember) {
		add("If a former member will never confirm, close it as unverified with ",
			advice.Choir("privacy close NODE --reason TEXT"), ".")
	}
	if older {
		add(LegacyDoneNote())
	}
	return lines
}
