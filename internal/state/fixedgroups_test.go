package state_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"choir.example/internal/state"
)

// grove returns a fleet with a tree job whose statistics round has fixed the groups abcd and efg.
func grove(t *testing.T, settings string) *fleet {
	f := newFleet(t, "trees", "rounds: 20 "+settings)
	f.charge("abcd efg", "abcd efg")
	f.must(f.close("11", 0))
	return f
}

// Subtracting a group's sum without node d from its sum with d would reveal d's histogram.
func TestGuardFixedGroupsTakePartWholeOrNotAtAll(t *testing.T) {
	f := grove(t, "")
	f.must(f.open("abcdefgh"))
	for _, groups := range []string{"abc efg", "abce", "abcdefg"} {
		f.refuses(f.group(groups), "does not match the job's fixed sets")
	}
	f.must(f.group("abcd efg"))
	f.refuses(f.share("abc efg"), "group 1 is a fixed set, but some of its members are missing")
	f.must(f.share("abcd efg"))
	f.must(f.send("abc")) // enough for the threshold, but not the whole group
	f.refuses(f.try(`cut_round { KEY }`), "0 updates in groups that can be unmasked")
	f.must(f.send("efg"))
	f.tell(`cut_round { KEY }`)
	f.refuses(f.confirm("11"), "is a fixed set with missing members")
	f.must(f.confirm("01"))
	f.must(f.close("01", 0))
}

func TestSurvivorsBecomeAFixedGroupWhenTheyAreCharged(t *testing.T) {
	f := newFleet(t, "trees", "rounds: 20")
	f.collect("abcd efgh", "abc efg")
	f.tell(`cut_round { KEY }`)
	f.must(f.confirm("10"))
	f.must(f.close("10", 0))
	f.charge("abc defh", "abc deh") // these groups include new nodes
	f.must(f.close("10", 0))
	if got := fmt.Sprint(f.job().Fixed); got != "[[a b c] [d e h]]" {
		t.Errorf("fixed groups %s", got)
	}
	other := newFleet(t, "masked", "")
	other.round(0)
	if other.job().Fixed != nil {
		t.Errorf("a network has the fixed groups %v", other.job().Fixed)
	}
}

func TestAJobWaitsForItsFixedGroupsWithoutUsingUpAttempts(t *testing.T) {
	f := grove(t, "max_attempts: 2")
	err := f.open("abcfgh")
	f.refuses(err, "are missing 2 members, including d, e")
	if !errors.Is(err, state.ErrCohort) {
		t.Errorf("%v is final", err)
	}
	for range 3 {
		f.must(f.open("abcefgh"))
		if got := strings.Join(f.job().Current().Cohort, ""); got != "efg" {
			t.Fatalf("invited %s, want the whole group alone", got)
		}
		f.must(f.abandon("waits: true"))
	}
	for range 2 {
		f.must(f.open("efg"))
		f.must(f.abandon(""))
	}
	f.wantEnd(state.JobFailed, "after 2 attempts")
	f.must(f.control("continue", 0))
	f.charge("efg", "efg")
	f.refuses(f.abandon("waits: true"), "before the round is charged")

	other := newFleet(t, "masked", "")
	other.must(other.open("abc"))
	other.refuses(other.abandon("waits: true"), "only for a job with fixed sets")
}

func TestAGoalDrawsWholeGroups(t *testing.T) {
	f := grove(t, "goal: 3 over_selection_percent: 130") // invites 7
	f.must(f.open("abcdefgh"))
	if got := strings.Join(f.job().Current().Cohort, ""); got != "abcdefg" {
		t.Errorf("invited %s", got)
	}
	f = newFleet(t, "trees", "rounds: 20 goal: 3")
	for _, g := range []string{"abc", "def"} {
		f.charge(g, g)
		f.must(f.close("1", 0))
	}
	drawn := map[string]bool{}
	for range 12 {
		f.must(f.open("abcdefgh"))
		drawn[strings.Join(f.job().Current().Cohort, "")] = true
		f.must(f.abandon("waits: true"))
	}
	if got := fmt.Sprint(drawn); got != "map[abc:true def:true]" {
		t.Errorf("drawn %s", got)
	}
}
