package audit

import (
	"reflect"
	"testing"
)

func TestOtherTrainerCodeNeedsApproval(t *testing.T) {
	terms := func(code string) *JobTerms {
		return &JobTerms{Job: "daily",
			Scope: Scope{Model: "daily", EveryMS: 1000, EveryRounds: 2, Trainer: "{}", Code: code}}
	}
	for _, was := range []string{"", "aa", "bb"} {
		decoded, err := Decode(Encode(terms(was)))
		if err != nil || !reflect.DeepEqual(decoded, terms(was)) {
			t.Errorf("code %q: decoded %+v, %v", was, decoded, err)
		}
		for _, now := range []string{"", "aa", "bb"} {
			if covers := terms(was).Covers(terms(now)); covers != (was == now) {
				t.Errorf("an approval of code %q covers %q: %v", was, now, covers)
			}
			next := terms(now)
			if terms(was).NarrowedBy(next) {
				t.Errorf("code %q narrows terms with code %q", now, was)
			}
			next.Scope.EveryRounds--
			if !terms(was).NarrowedBy(next) {
				t.Errorf("fewer rounds with code %q do not narrow terms with code %q", now, was)
			}
		}
	}
}
