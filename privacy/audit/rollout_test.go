package audit

import (
	"strings"
	"testing"
)

// rollouts returns a history in which release 1 is republished as release 2, initially as a canary,
// and then as release 3 for all nodes.
func (f *federation) rollouts() *tale {
	s := &tale{f.story()}
	first := nth[*Released](s, 0)
	second, third := copyOf(first), copyOf(first)
	second.Version, third.Version = 2, 3
	s.add(&RolledOut{"model", 2, 10, 1, "olga", false}, second,
		&RolledOut{"model", 2, 100, 0, "olga", true},
		&RolledOut{"model", 3, 100, 1, "olga", false}, third)
	return s
}

func TestRolloutsVerify(t *testing.T) {
	f := found(t, 1, "a", "b", "c")
	if r := f.verify(f.bundle(f.rollouts().records)); !r.OK {
		_, details := failed(r)
		t.Error(details)
	}
	canary := &tale{f.story()} // a canary that a job releases
	canary.insertBefore(nth[*Released](canary, 0), &RolledOut{"model", 1, 10, 0, "", false})
	canary.add(&RolledOut{"model", 1, 100, 0, "olga", false})
	if r := f.verify(f.bundle(canary.records)); !r.OK {
		_, details := failed(r)
		t.Error(details)
	}
}

func TestUnlawfulRollouts(t *testing.T) {
	f := found(t, 1, "a", "b", "c")
	const impossible = "which is not a valid canary, promotion or rollback"
	for _, c := range []struct {
		name   string
		change func(s *tale)
		want   string
	}{
		{"to nobody", func(s *tale) { nth[*RolledOut](s, 0).Percent = 0 },
			"was rolled out to 0 % of the nodes"},
		{"to more than all", func(s *tale) { nth[*RolledOut](s, 0).Percent = 101 },
			"was rolled out to 101 % of the nodes"},
		{"from a release that is none", func(s *tale) { nth[*RolledOut](s, 0).From = 7 }, impossible},
		{"from nothing to all", func(s *tale) { nth[*RolledOut](s, 2).From = 0 }, impossible},
		{"of a version out of order", func(s *tale) { nth[*RolledOut](s, 0).Version = 5 }, impossible},
		{"promoted twice",
			func(s *tale) { s.insertAfter(nth[*RolledOut](s, 1), copyOf(nth[*RolledOut](s, 1))) },
			impossible},
		{"promoted after a newer release",
			func(s *tale) { s.add(copyOf(nth[*RolledOut](s, 1))); s.drop(nth[*RolledOut](s, 1)) },
			impossible},
		{"with another model", func(s *tale) { nth[*Released](s, 1).Variants[0].Blob = dig(9) },
			"release 2 of model model does not have the variants of release 1"},
		{"with fewer variants", func(s *tale) { r := nth[*Released](s, 1); r.Variants = r.Variants[:1] },
			"release 2 of model model does not have the variants of release 1"},
		{"and not released", func(s *tale) { s.drop(nth[*Released](s, 1)) },
			"the rollout of release 2 of model model is followed by rolled out instead of the " +
				"release record"},
		{"and another one released", func(s *tale) { nth[*Released](s, 1).Version = 3 },
			"release 3 of model model does not match the preceding rollout, which is for release 2"},
	} {
		s := f.rollouts()
		c.change(s)
		if _, details := failed(f.verify(f.bundle(s.records))); !strings.Contains(details, c.want) {
			t.Errorf("%s: %q, want %q", c.name, details, c.want)
		}
	}
}
