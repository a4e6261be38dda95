package secagg

import (
	"fmt"
	"slices"
	"testing"
)

// sets returns the member names of the groups or fixed sets that a fleet forms without the absent
// nodes. It checks that each member accepts its group or set.
func (f fleet) sets(t *testing.T, s Sets, job Terms, absent ...int) (all [][]string) {
	t.Helper()
	var nodes []*Announcement
	for i, a := range f.announce() {
		a.Validates = true
		if !slices.Contains(absent, i) {
			nodes = append(nodes, a)
		}
	}
	roster, within, _ := s.Arrange("job", someWork, job, nodes)
	for i, g := range roster.Groups {
		sets := []Set{g.all()}
		if !s.Whole {
			sets = within[i]
		}
		for _, set := range sets {
			var members []Member
			var names []string
			for k := range set.All() {
				members, names = append(members, g.Members[k]), append(names, g.Members[k].Name)
			}
			for k, m := range members {
				if own := f[int(m.Key[1])|int(m.Key[2])<<8].of(members, k); job.join(own).minGroupSize() > len(names) {
					t.Errorf("%s refuses the set %v", m.Name, names)
				}
			}
			all = append(all, names)
		}
	}
	slices.SortFunc(all, slices.Compare)
	return all
}

func sizesOf(sets [][]string) string {
	var sizes []int
	for _, set := range sets {
		sizes = append(sizes, len(set))
	}
	slices.Sort(sizes)
	return fmt.Sprint(sizes)
}

func TestSetsAreSmallAndHonourDemands(t *testing.T) {
	for _, c := range []struct {
		fleet fleet
		job   Terms
		want  string
	}{
		{make(fleet, 3), usual, "[3]"},
		{make(fleet, 5), usual, "[5]"},
		{make(fleet, 11), usual, "[3 4 4]"},
		{make(fleet, 11), Terms{4, 1}, "[5 6]"},
		{make(fleet, 9).circle(0, 6), usual, "[3 3 3]"},
		{make(fleet, 7).circle(0, 6), usual, "[3 4]"},
	} {
		for _, whole := range []bool{true, false} {
			if got := sizesOf(c.fleet.sets(t, Sets{Whole: whole}, c.job)); got != c.want {
				t.Errorf("%d nodes, %v, whole %v: sets of %s, want %s", len(c.fleet), c.job, whole, got, c.want)
			}
		}
	}
	strict := make(fleet, 12).with(4, Demand{Terms: Terms{5, 1}})
	if got := slices.Concat(strict.sets(t, Sets{Whole: true}, usual)...); len(got) != 12 {
		t.Errorf("with one strict owner only %v have a set", got)
	}
}

// Absent nodes may shift the boundaries of large groups, but only the fixed sets that contain an
// absent node are lost.
func TestAnAbsenceBreaksOnlyItsSet(t *testing.T) {
	f := make(fleet, 200)
	fixed := f.sets(t, Sets{Whole: true}, usual)
	for _, absent := range [][]int{nil, {7}, span(0, 10), span(50, 120)} {
		want := slices.DeleteFunc(slices.Clone(fixed), func(set []string) bool {
			return slices.ContainsFunc(absent, func(i int) bool { return slices.Contains(set, name(i)) })
		})
		for _, whole := range []bool{true, false} {
			got := f.sets(t, Sets{Fixed: fixed, Whole: whole}, usual, absent...)
			if !slices.EqualFunc(got, want, slices.Equal) {
				t.Errorf("without %v, whole %v: %d sets, want %d", absent, whole, len(got), len(want))
			}
		}
	}
}

func TestNewcomersChangeNoSet(t *testing.T) {
	fixed := make(fleet, 6).sets(t, Sets{}, usual)
	for nodes, want := range map[int]string{8: "[3 3]", 10: "[3 3 4]"} {
		got := make(fleet, nodes).sets(t, Sets{Fixed: fixed}, usual)
		if sizesOf(got) != want || !slices.EqualFunc(got[:2], fixed, slices.Equal) {
			t.Errorf("%d nodes form %v after %v", nodes, got, fixed)
		}
	}
}

// The two nodes whose third member is absent join other sets. No other set changes.
func TestRegroupingKeepsWholeSets(t *testing.T) {
	f := make(fleet, 30)
	former := f.sets(t, Sets{Whole: true}, usual)
	for _, whole := range []bool{true, false} {
		now := f.sets(t, Sets{Former: former, Whole: whole}, usual, 4)
		changed := slices.DeleteFunc(slices.Clone(now), func(set []string) bool {
			return slices.ContainsFunc(former, func(o []string) bool { return slices.Equal(o, set) })
		})
		if len(now) != 9 || sizesOf(changed) != "[4 4]" {
			t.Errorf("whole %v: %d sets, of which %v are new", whole, len(now), changed)
		}
	}
}

// If the three successor nodes formed a set, subtracting its sum from the old set's sum would
// reveal the fourth member's values.
func TestGuardBarredNodesFormNoSet(t *testing.T) {
	s := Sets{Fixed: make(fleet, 4).sets(t, Sets{}, usual),
		Barred: map[string]bool{name(4): true, name(5): true, name(6): true}}
	for _, s.Whole = range []bool{true, false} {
		if got := make(fleet, 7).sets(t, s, usual, 0, 1, 2); len(got) > 0 {
			t.Errorf("whole %v: the sets %v", s.Whole, got)
		}
	}
}

func TestAStrictNodeEnlargesOnlyItsSet(t *testing.T) {
	for strict := range 14 {
		f := make(fleet, 14).with(strict, Demand{Terms: Terms{4, 1}})
		for _, whole := range []bool{true, false} {
			if got := sizesOf(f.sets(t, Sets{Whole: whole}, usual)); got != "[3 3 3 5]" {
				t.Errorf("node %d is strict, whole %v: sets of %s", strict, whole, got)
			}
		}
	}
}

// Subtracting some members' unmasked reports from a set's sum reveals the sum of the remaining
// (hidden) members, so a set must have enough hidden members or none.
func TestGuardHiddenNodesShareASetOnlyIfTheyHideEachOther(t *testing.T) {
	for _, c := range []struct {
		nodes, plain int
		want         string
	}{
		{4, 3, "[3]"}, {5, 3, "[3]"}, {3, 2, "[]"}, {3, 1, "[]"}, {4, 1, "[4]"}, {6, 3, "[3 3]"},
		{8, 6, "[3 3]"}, {9, 2, "[4 5]"}, {4, 4, "[4]"},
	} {
		s := Sets{Plain: map[string]bool{}}
		for i := range c.plain {
			s.Plain[name(i)] = true
		}
		for _, s.Whole = range []bool{true, false} {
			sets := make(fleet, c.nodes).sets(t, s, usual)
			if got := sizesOf(sets); got != c.want {
				t.Errorf("%+v, whole %v: sets of %s", c, s.Whole, got)
			}
			for _, set := range sets {
				hidden := slices.DeleteFunc(set, func(node string) bool { return s.Plain[node] })
				if len(hidden) == 1 || len(hidden) == 2 {
					t.Errorf("%+v, whole %v: a set exposes %v", c, s.Whole, hidden)
				}
			}
		}
	}
}

func TestGuardARegroupingExposesNoHiddenNode(t *testing.T) {
	s := Sets{Former: make(fleet, 3).sets(t, Sets{}, usual),
		Plain: map[string]bool{name(0): true, name(1): true, name(2): true}}
	want := s.Former
	for _, s.Former = range [][][]string{want, make(fleet, 4).sets(t, Sets{}, usual)} {
		for _, s.Whole = range []bool{true, false} {
			if got := make(fleet, 4).sets(t, s, usual); !slices.EqualFunc(got, want, slices.Equal) {
				t.Errorf("after %v, whole %v: the sets are %v, want %v", s.Former, s.Whole, got, want)
			}
		}
	}
}

// Whichever members drop out, a sum with an outside node has at least three of them.
func TestGuardLocalNodesHideNoOtherNode(t *testing.T) {
	for _, c := range []struct{ local, outside, placed int }{
		{3, 1, 3}, {3, 2, 3}, {2, 1, 0}, {2, 3, 5}, {3, 3, 6}, {4, 9, 13}, {40, 60, 100},
	} {
		s := Sets{Local: map[string]bool{}}
		for i := range c.local {
			s.Local[name(i)] = true
		}
		s.Plain = s.Local
		for _, s.Whole = range []bool{true, false} {
			roster, _, _ := s.Arrange("j", [32]byte{}, usual, make(fleet,
				c.local+c.outside).announce())
			placed := 0
			for _, g := range roster.Groups {
				placed += len(g.Members)
				outside := len(slices.DeleteFunc(slices.Clone(g.Members),
					func(m Member) bool { return s.Local[m.Name] }))
				if fewest := g.Threshold() - (len(g.Members) - outside); outside > 0 && fewest < 3 {
					t.Errorf("%+v, whole %v: a sum may have only %d outside nodes", c, s.Whole,
						fewest)
				}
			}
			if placed != c.placed {
				t.Errorf("%+v, whole %v: %d nodes take part", c, s.Whole, placed)
			}
		}
	}
}
