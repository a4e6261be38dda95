package oversight

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"choir.example/internal/present/advice"
	"choir.example/privacy/audit"
)

// FollowUp says what may complete an order that is outstanding on a node.
type FollowUp struct {
	RepeatedAs    uint64 `json:"repeated_as,omitempty"`    // the latest order that repeats it there
	RepeatOutcome string `json:"repeat_outcome,omitempty"` // the node's response to that order
	MovedIn       bool   `json:"moved_in,omitempty"`       // the node inherited the order in a move
}

// IsPending reports whether the order was repeated, and the node has yet to respond.
func (f FollowUp) IsPending() bool { return f.RepeatedAs > 0 && f.RepeatOutcome == "" }

// FollowUps returns the FollowUp of an order on a node.
type FollowUps func(o audit.OrderState, node string) FollowUp

// FollowUpsOf indexes the repeated orders of a log.
func FollowUpsOf(all audit.Orders, successions []audit.Succession) FollowUps {
	moved := map[string]bool{}
	for _, s := range successions {
		moved[s.Node] = s.Basis == audit.BasisFinal
	}
	repeats := map[uint64]audit.Orders{}
	for _, o := range all {
		if first := o.Order.Repeats; first > 0 {
			repeats[first] = append(repeats[first], o)
		}
	}
	return func(o audit.OrderState, node string) (f FollowUp) {
		for _, r := range repeats[cmp.Or(o.Order.Repeats, o.Order.Number)] {
			if r.Order.Number > o.Order.Number && r.Asks(node) {
				f.RepeatedAs, f.RepeatOutcome = r.Order.Number, r.Answers[node].Outcome
			}
		}
		f.MovedIn = o.Answers[node].Outcome == audit.OutcomeInherited && moved[node]
		return f
	}
}

// OrderNumbers formats order numbers as "order 1" or "orders 2, 3".
func OrderNumbers(numbers []uint64) string {
	if len(numbers) == 1 {
		return fmt.Sprint("order ", numbers[0])
	}
	return "orders " + JoinFirst(numbers, 4)
}

// DescribeRepeats describes pending repeats, which are keyed by the order that they repeat.
func DescribeRepeats(repeats map[uint64]uint64) string {
	var texts []string
	for _, n := range slices.Sorted(maps.Keys(repeats)) {
		texts = append(texts, fmt.Sprintf("order %d was repeated as order %d", n, repeats[n]))
	}
	if len(texts) == 1 {
		return "erasure " + texts[0] + " and awaits confirmation"
	}
	return "erasure " + JoinFirst(texts, 3) + ", and they await confirmation"
}

// AskToRepeat returns the fix for one or more reopened orders.
func AskToRepeat(numbers []uint64) advice.Text {
	return advice.New("ask an officer to repeat ", OrderNumbers(numbers), ", as in ",
		repeatCommand(fmt.Sprint(numbers[0])))
}

// repeatCommand returns the command that repeats an erasure order. `order` may be "".
func repeatCommand(order string) advice.Text {
	return advice.Choir("privacy erase --again ORDER --owner-file FILE", order)
}
