package state_test

import "testing"

func newDistantFleet(t *testing.T) *fleet {
	f := newFleet(t, "masked", given+"rounds: 4 max_attempts: 3")
	f.tell(`adopt_protocol { version: 8 voters: %d }`, f.before.RosterVersion())
	return f
}

func TestCutKeepsOrDiscardsPreparedGroups(t *testing.T) {
	for cut, kept := range map[string]bool{"ahead: @next ahead_ms: 1": true, "": false} {
		f := newDistantFleet(t)
		f.collect("abc", "abc")
		f.tell(`prepare_groups { KEY ahead: @next }`)
		f.refuses(f.try(`prepare_groups { KEY ahead: @other }`), "other groups")
		f.refuses(f.try(`cut_round { KEY ahead: @other ahead_ms: 1 }`), "other groups")
		f.tell(`cut_round { KEY %s }`, cut)
		if f.job().Current().Masks.Ahead.IsZero() == kept {
			t.Errorf("after a cut with %q, want prepared groups: %v", cut, kept)
		}
		if f.try(`prepare_groups { KEY ahead: @next }`) == nil {
			t.Error("groups were prepared after the cut")
		}
	}
}

// Only a group that needs all its members can have had early unmask replies.
func TestRetryIsSkippedOnlyAfterPossibleEarlyReplies(t *testing.T) {
	f := newDistantFleet(t)
	f.collect("abcd", "ab")
	f.must(f.abandon(""))
	f.collect("abc", "ab")
	f.refuses(f.abandon("skip: true"), "early unmask replies")
	f.must(f.abandon(""))
	f.must(f.open("abc"))
	f.must(f.abandon("skip: true"))
	f.wantNext("2.1")
	f.must(f.open("abc"))
	f.refuses(f.abandon("skip: true"), "early unmask replies")
}
