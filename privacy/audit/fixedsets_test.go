package audit

import (
	"bytes"
	"strings"
	"testing"
)

// inSets converts maskedStory into the history of a job that trains a network. The statistics round
// creates the fixed sets abc and efg, and round 2 includes the evaluation of abc.
func inSets(s *tale) {
	nth[*JobTerms](s, 0).FixedGroups = false
	for i := range 3 {
		g := nth[*GroupsFixed](s, i)
		g.InSets, g.Whole = true, i == 0
		if i > 0 {
			g.Sets = [][]uint64{{7}, {7}}
		}
	}
	nth[*GroupsCounted](s, 1).Sets, nth[*RoundClosed](s, 1).EvalExamples = [][]uint64{{7}}, 9
}

func TestForgedSets(t *testing.T) {
	last := func(s *tale) *GroupsFixed { return nth[*GroupsFixed](s, 2) }
	withD := func(set uint64) func(*tale) {
		return func(s *tale) {
			last(s).GroupOf[3], last(s).Sets[0][0] = 1, set
			nth[*SharersFixed](s, 2).Sharers[0] = 15
		}
	}
	regroup := func(s *tale) {
		s.insertBefore(nth[*RoundOpened](s, 2), &JobControlled{Job: "j", Action: "regroup", Spec: dig(1)})
	}
	f := found(t, 1, "a")
	for _, c := range []forgery{
		{"nothing", func(*tale) {}, ""},
		{"a group that is more than its set", withD(7), ""},
		{"a set that grows", withD(15), "does not match the job's fixed sets"},
		{"a set with another member", withD(11), "does not match the job's fixed sets"},
		{"a regrouping", func(s *tale) {
			withD(15)(s)
			regroup(s)
			nth[*GroupsCounted](s, 1).Sets, nth[*RoundClosed](s, 1).EvalExamples = nil, 0
		}, ""},
		{"a regrouping of inherited sets, before any round", func(s *tale) {
			s.insertBefore(nth[*RoundOpened](s, 0), &JobControlled{Job: "j", Action: "regroup", Spec: dig(1)})
		}, ""},
		{"a regrouping of a plain job", func(s *tale) {
			nth[*JobTerms](s, 0).Masks, nth[*JobTerms](s, 0).Repeats = Masks{}, false
			s.insertBefore(nth[*RoundOpened](s, 0), &JobControlled{Job: "j", Action: "regroup", Spec: dig(1)})
		}, "not allowed at that point"},
		{"an incomplete set", func(s *tale) {
			withD(15)(s)
			regroup(s)
			nth[*GroupsCounted](s, 1).Sets[0][0] = 15
		}, "not from complete fixed sets"},
		{"a part of a set", func(s *tale) { nth[*GroupsCounted](s, 1).Sets[0][0] = 3 },
			"not from complete fixed sets"},
		{"an evaluation of nobody", func(s *tale) { nth[*GroupsCounted](s, 1).Sets = nil },
			"an evaluation, but no complete fixed set"},
		{"a set of two", func(s *tale) { last(s).Sets[0][0] = 3 }, "at least 3 nodes"},
		{"one set twice", func(s *tale) { last(s).Sets[0] = []uint64{7, 7} }, "must not overlap"},
		{"sets of one group only", func(s *tale) { last(s).Sets = last(s).Sets[:1] }, "expected 2"},
		{"a round without sets", func(s *tale) { last(s).InSets, last(s).Sets = false, nil },
			"but the round does not"},
		{"statistics of a large group", func(s *tale) {
			g := nth[*GroupsFixed](s, 0)
			g.Whole, g.Sets = false, [][]uint64{nil, nil}
		}, "must be a fixed set"},
	} {
		s := f.maskedStory()
		inSets(s)
		c.change(s)
		_, err := replay(encoded(s.records))
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v, want %q", c.name, err, c.want)
		}
	}
}

// Fixed sets are encoded after the fields that older records have.
func TestSetsAreEncodedAtTheEnd(t *testing.T) {
	for _, e := range []example{
		{&GroupsFixed{Job: "j", Keys: dig(0xaa), InSets: true, Sets: [][]uint64{{7, 56}}},
			"01 24 016a 00 00 <aa> 00 00 00 01 00 01020738"},
		{&GroupsCounted{Job: "j", Sets: [][]uint64{{7}}}, "01 27 016a 00 00 00 00 010107"},
	} {
		want := e.bytes(t)
		got, err := decoded(e.value, want)
		if !bytes.Equal(encoding(e.value), want) || err != nil || !bytes.Equal(encoding(got), want) {
			t.Errorf("%s is encoded as %x, want %x: %v", e.name(), encoding(e.value), want, err)
		}
	}
}
