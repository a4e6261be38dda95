package state_test

import (
	"fmt"
	"strings"
	"testing"

	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"
)

// inSets opens the next round of a job with fixed sets, and puts all available nodes into one group
// with the given sets.
func (f *fleet) inSets(available, sets string) error {
	f.Helper()
	if f.job().Active() == nil {
		key, kind, _ := f.job().Next(f.job().MustSpec())
		var present []bool
		for _, node := range f.before.NodeNames() {
			present = append(present, strings.Contains(available, node))
		}
		data, err := state.Encode(&choirv1.Command{Body: &choirv1.Command_OpenRound{
			OpenRound: &choirv1.OpenRound{Key: key, Kind: kind, Roster: f.before.Roster, Term: 1,
				Available: state.Bitmap(present), TimeMs: 5000, Model: f.job().Model[:], Sets: true}}})
		f.must(err)
		f.must(f.apply(data))
	}
	return f.try(`fix_groups { KEY blob: @keys unit: 16 %s groups { threshold: %d hide_among: 2
		colluders: 1 sets: [%s] } }`, strings.Repeat("group_of: 1 ", len(available)),
		(len(available)+1)/2+1, sets)
}

// trainedBeforeSets returns a fleet with a masked job that trained a round before protocol V4.
func trainedBeforeSets(t *testing.T) *fleet {
	f := newFleet(t, "masked", given+"rounds: 20 max_attempts: 9")
	f.round(5)
	f.refuses(f.control("regroup", 0), "job action")
	f.tell(`adopt_protocol { version: 4 voters: %d }`, f.before.RosterVersion())
	f.refuses(f.control("regroup", 0), "the job has no fixed sets")
	return f
}

func TestGuardEvaluationsAreOfWholeFixedSets(t *testing.T) {
	f := trainedBeforeSets(t)
	f.refuses(f.inSets("abcdefg", "7, 14"), "must not overlap")
	f.must(f.inSets("abcdefg", "7, 56"))
	f.must(f.share("abcdefg"))
	f.must(f.send("abcdeg"))
	f.tell(`cut_round { KEY }`)
	f.must(f.confirm("1"))
	closeWith := func(sets string) error {
		return f.try(`close_round { KEY sum: @total counted: $bits(1) model: @model-2
			evaluations { updates: 6 $eval(3; 700×5; 300×40) } %s }`, sets)
	}
	const set = "sets { group: %d members: %d examples: 45 }"
	f.refuses(closeWith(""), "more nodes than there are in the round's complete fixed sets")
	for _, bad := range [][]any{{1, 56}, {1, 24}, {1, 95}, {2, 7}, {0, 7}} {
		f.refuses(closeWith(fmt.Sprintf(set, bad...)), "not from a complete fixed set")
	}
	f.must(closeWith(fmt.Sprintf(set, 1, 7)))
	f.refuses(f.inSets("abcdeg", "56"),
		"does not match the job's fixed sets") // bitmap of the set d, e, g
	f.refuses(f.inSets("abcdeg", "39"),
		"does not match the job's fixed sets") // bitmap of the set a, b, c, g
	f.must(f.inSets("abcdeg", "7"))
}

// A set's sum can be read as soon as its updates arrive, so even an abandoned attempt fixes the
// set. Regrouping takes effect only after the open round ends.
func TestGuardOnlyARegroupingDissolvesSets(t *testing.T) {
	f := trainedBeforeSets(t)
	f.must(f.inSets("abcd", "15"))
	f.must(f.share("abcd"))
	f.must(f.abandon(""))
	f.refuses(f.inSets("abc", "7"), "does not match the job's fixed sets")
	f.must(f.control("regroup", 0))
	f.must(f.control("regroup", 0))
	f.refuses(f.inSets("abc", "7"), "does not match the job's fixed sets")
	f.must(f.abandon(""))
	f.must(f.inSets("abc", "7"))
	f.must(f.share("abc"))
	if j := f.job(); fmt.Sprint(j.Former, j.Fixed) != "[[a b c d]] [[a b c]]" || j.Grouping < 2 {
		t.Errorf("sets %v after %v, grouping %d", j.Fixed, j.Former, j.Grouping)
	}
}

func TestGuardARegroupingEndsAnApproval(t *testing.T) {
	f := trainedBeforeSets(t)
	f.tell(`require_officer { coordinator: "ada" }`)
	f.tell(`decide { record: $decide(olga 1 approve j) }`)
	f.must(f.inSets("abc", "7"))
	f.must(f.abandon(""))
	f.must(f.control("regroup", 0))
	f.refuses(f.open("abc"), "no officer has approved it")
	f.tell(`decide { record: $decide(olga 2 approve j) }`)
	f.must(f.inSets("abc", "7"))
}

func TestGuardSuccessorsBelongToTheirPredecessorsSets(t *testing.T) {
	f := trainedBeforeSets(t)
	f.must(f.inSets("abc", "7"))
	f.must(f.share("abc"))
	f.must(f.abandon(""))
	for _, pair := range []string{"d a", "e d", "g f"} {
		f.tell(`succeed_node { record: $succeed(%s unspent) time_ms: 5000 }`, pair)
	}
	if got := fmt.Sprint(f.before.Successors(f.job())); got != "map[d:true e:true]" {
		t.Errorf("the successors are %s", got)
	}
	f.must(f.control("regroup", 0))
	if got := f.before.Successors(f.job()); len(got) > 0 {
		t.Errorf("after a regrouping: %v", got)
	}
}
