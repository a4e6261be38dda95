package audit

import (
	"crypto/ed25519"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/job/mechanism"
	"choir.example/internal/protocol/device"
)

// addedStory returns a masked device job whose statistics add up attempts 1 and 3. Attempt 2 is
// lost during unmasking.
func (f *federation) addedStory() *tale {
	s := &tale{[]Record{copyOf(f.genesis)}}
	var names []string
	for i := range byte(8) {
		key := slices.Repeat([]byte{i}, ed25519.PublicKeySize)
		names = append(names, device.Name(key))
		token := string(rune('a' + i))
		s.add(&TokenCreated{token, device.Role, 1, 0}, &Enrolled{names[i], key, token})
	}
	slices.Sort(names)
	s.add(&JobSubmitted{"j", dig(1)}, &JobTerms{Job: "j", Spec: dig(1), MinimumCohort: 3,
		Privacy: mechanism.None, Masks: Masks{2, 1}, Scope: Scope{Model: "m", Devices: true}})
	s.add(f.maskedRound(0, 1)...)
	s.add(&GroupsCounted{"j", 0, 1, []uint32{1, 2}, nil, nil}, &SumAdded{"j", 0, 1, 0, true},
		&RoundClosed{Job: "j", Attempt: 1, Count: 6, Weight: 6, Sum: dig(3)})
	s.add(f.maskedRound(0, 2)...)
	s.add(&RoundAbandoned{"j", 0, 2, "too few shares"})
	s.add(f.maskedRound(0, 3)...)
	s.add(&GroupsCounted{"j", 0, 3, []uint32{1, 2}, nil, nil}, &SumAdded{"j", 0, 3, 6, false},
		&RoundClosed{Job: "j", Attempt: 3, Count: 6, Weight: 6, Sum: dig(4), Model: made(0),
			Statistics: dig(5)})
	for _, r := range s.records {
		switch r := r.(type) {
		case *RoundOpened:
			r.Cohort = names
		case *BatchAccepted:
			for i, u := range r.Accepted {
				r.Accepted[i].Node = names[u.Node[0]-'a']
			}
		}
	}
	return s
}

func TestForgedSubtotals(t *testing.T) {
	f := found(t, 1, "a")
	if _, err := replay(encoded(f.addedStory().records)); err != nil {
		t.Fatal(err)
	}
	for want, change := range map[string]func(*tale){
		"did not count 12":   func(s *tale) { nth[*SumAdded](s, 1).Earlier = 12 },
		"no earlier attempt": func(s *tale) { nth[*SumAdded](s, 0).Earlier = 6 },
		"sum is incomplete":  func(s *tale) { nth[*RoundClosed](s, 0).Statistics = dig(5) },
		"cannot form fixed":  func(s *tale) { nth[*JobTerms](s, 0).FixedGroups = true },
	} {
		s := f.addedStory()
		change(s)
		if _, err := replay(encoded(s.records)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
	f.refuses(t, []forgery{{"a second sum of shops",
		func(s *tale) { s.cutAt(nth[*RoundClosed](s, 0), &SumAdded{"j", 0, 1, 0, true}) },
		"does not add up"}})
}
