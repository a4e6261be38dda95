package audit

import (
	"crypto/ed25519"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/job/mechanism"
)

// maskedStory returns the history of a masked job with the nodes a to h, each of weight 1, in fixed
// groups. The statistics round counts the survivors abc of the group abcd, and the whole group efg.
// Round 1 is void. Round 2 closes without efg, whose sum fails its check.
func (f *federation) maskedStory() *tale {
	s := &tale{[]Record{copyOf(f.genesis), &TokenCreated{"t", "node", 1, 9}}}
	for _, node := range "abcdefgh" {
		s.add(&Enrolled{string(node), slices.Repeat([]byte{byte(node)}, ed25519.PublicKeySize), "t"})
	}
	s.add(&JobSubmitted{"j", dig(1)}, &JobTerms{Job: "j", Spec: dig(1), MinimumCohort: 3,
		Privacy: mechanism.None, Masks: Masks{2, 1}, FixedGroups: true})
	s.add(f.maskedRound(0, 1)...)
	s.add(&GroupsCounted{"j", 0, 1, []uint32{1, 2}, nil, nil}, &RoundClosed{Job: "j", Attempt: 1,
		Count: 6, Weight: 6, Sum: dig(3), Model: made(0), Statistics: dig(5)})
	s.add(f.maskedRound(1, 1)...)
	s.add(&RoundAbandoned{"j", 1, 1, "too few answers"}, &RoundVoid{"j", 1, 1, false})
	s.add(f.maskedRound(2, 1)...)
	s.add(&Incident{"j", 2, 1, "a", ReasonBoxSender, nil, nil},
		&Incident{"j", 2, 1, "a", ReasonWrongShare, nil, nil},
		&Incident{"j", 2, 1, "group 2", ReasonGroupSum, nil, nil},
		&GroupsCounted{"j", 2, 1, []uint32{1}, []string{"e", "f", "g"}, nil},
		&RoundClosed{Job: "j", Round: 2, Attempt: 1, Count: 3, Weight: 3, Sum: dig(3), Model: made(2)})
	return s
}

// maskedRound returns the records of an attempt, up to its charge.
func (f *federation) maskedRound(round uint64, attempt uint32) []Record {
	open := &RoundOpened{Job: "j", Round: round, Attempt: attempt, RoundKind: roundTraining,
		Model: made(0), Cohort: strings.Split("abcdefgh", ""), MinimumCohort: 3, Goal: 3}
	groups := &GroupsFixed{"j", round, attempt, dig(6), 1, []uint32{1, 1, 1, 0, 2, 2, 2, 0},
		[]GroupTerms{{3, 2, 1}, {3, 2, 1}}, false, false, nil}
	sharers := &SharersFixed{"j", round, attempt, dig(7), []uint64{7, 7}}
	if round == 0 {
		open.RoundKind, open.Model = roundStatistics, dig(0)
		groups.GroupOf[3], sharers.Sharers[0] = 1, 15
	}
	records := []Record{open, groups, sharers}
	for _, nodes := range []string{"abc", "efg"} {
		b := &BatchAccepted{"j", round, attempt, dig(nodes[0]), dig(4), f.names[0], nil}
		for _, c := range nodes {
			b.Accepted = append(b.Accepted,
				Accepted{string(c), [32]byte{byte(round), byte(attempt), byte(c)}, 1})
		}
		records = append(records, b)
	}
	return append(records, &RoundCut{"j", round, attempt, 6, 6},
		&GroupsConfirmed{"j", round, attempt, dig(8), []uint64{7, 7}},
		&Charged{"j", round, attempt, "none", 6})
}

// cutAt drops r and all later records, and appends more.
func (s *tale) cutAt(r Record, more ...Record) {
	s.records = append(s.records[:s.index(r)], more...)
}

func TestAMaskedHistoryVerifies(t *testing.T) {
	f := found(t, 1, "a")
	if r := f.verify(f.bundle(f.maskedStory().records)); !r.OK || r.Rounds != 2 {
		t.Errorf("%+v", r)
	}
}

type forgery struct {
	name   string
	change func(s *tale)
	want   string
}

func (f *federation) refuses(t *testing.T, forgeries []forgery) {
	t.Helper()
	for _, c := range forgeries {
		s := f.maskedStory()
		c.change(s)
		if _, err := replay(encoded(s.records)); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v, want %q", c.name, err, c.want)
		}
	}
}

func TestForgedGroups(t *testing.T) {
	groups := func(s *tale) *GroupsFixed { return nth[*GroupsFixed](s, 0) }
	found(t, 1, "a").refuses(t, []forgery{
		{"a low threshold", func(s *tale) { groups(s).Groups[0].Threshold = 2 },
			"expected between 3 and"},
		{"a threshold of half the group", func(s *tale) { groups(s).GroupOf[7] = 1 },
			"expected between 4 and"},
		{"a threshold above its size", func(s *tale) { groups(s).Groups[1].Threshold = 4 },
			"the group size, 3"},
		{"fewer colluders than the terms", func(s *tale) { groups(s).Groups[0].Colluders = 0 },
			"but the job requires"},
		{"hiding among fewer than the terms",
			func(s *tale) { nth[*JobTerms](s, 0).Masks.HideAmong = 3 },
			"but the job requires"},
		{"a threshold below its own terms", func(s *tale) { groups(s).Groups[0].HideAmong = 3 },
			"expected between 4 and"},
		{"two members", func(s *tale) { groups(s).GroupOf[4] = 0 }, "2 members; expected 3 to 64"},
		{"a stranger", func(s *tale) { groups(s).GroupOf = append(groups(s).GroupOf, 1) },
			"groups are assigned to 9 nodes"},
		{"a group without terms", func(s *tale) { groups(s).GroupOf[7] = 3 },
			"in group 3, but there are only 2"},
		{"no groups", func(s *tale) { groups(s).Groups = nil; clear(groups(s).GroupOf) },
			"the groups have 0 nodes"},
		{"a bad unit", func(s *tale) { groups(s).Unit = 3 }, "expected a power of two"},
		{"a revoked member", func(s *tale) { s.insertBefore(groups(s), &NodeRevoked{"d"}) },
			"node d was revoked"},
	})
	large := &GroupsFixed{Unit: 1, GroupOf: slices.Repeat([]uint32{1}, 65),
		Groups: []GroupTerms{{34, 2, 1}}}
	if err := large.Check(make([]string, 65), Masks{2, 1}); err == nil {
		t.Error("a group of 65 passes")
	}
}

func TestForgedSharersAndSurvivors(t *testing.T) {
	sharers := func(s *tale, sets ...uint64) { nth[*SharersFixed](s, 0).Sharers = sets }
	confirmed := func(s *tale, sets ...uint64) { nth[*GroupsConfirmed](s, 0).Survivors = sets }
	lose := func(s *tale, batch int) {
		b, cut := nth[*BatchAccepted](s, batch), nth[*RoundCut](s, 0)
		b.Accepted, cut.Count, cut.Weight = b.Accepted[:2], cut.Count-1, cut.Weight-1
	}
	counted := func(s *tale) *GroupsCounted { return nth[*GroupsCounted](s, 1) }
	found(t, 1, "a").refuses(t, []forgery{
		{"sharers of one group", func(s *tale) { sharers(s, 15) }, "lists 1 groups; expected 2"},
		{"too few sharers", func(s *tale) { sharers(s, 3, 7) }, "2 sharers, but its threshold is 3"},
		{"a sharer that is no member", func(s *tale) { sharers(s, 31, 7) }, "not members of the group"},
		{"no sharers", func(s *tale) { sharers(s, 0, 0) }, "the groups have 0 nodes"},
		{"an update without shares", func(s *tale) { sharers(s, 14, 7) },
			"node a has not shared its secrets"},
		{"an update without a group",
			func(s *tale) { nth[*BatchAccepted](s, 1).Accepted[2].Node = "h" },
			"node h has not shared its secrets"},
		{"a batch of two groups", func(s *tale) { nth[*BatchAccepted](s, 1).Accepted[0].Node = "d" },
			"more than one group"},
		{"a cut without a threshold", func(s *tale) { lose(s, 0); lose(s, 1) },
			"\"round cut\" record for round 0 of job j: the groups have 0 nodes"},
		{"too few survivors", func(s *tale) { lose(s, 1); confirmed(s, 7, 3) }, "too few survivors"},
		{"other survivors", func(s *tale) { confirmed(s, 15, 7) },
			"differ from the nodes whose updates were accepted"},
		{"survivors of one group", func(s *tale) { confirmed(s, 7) }, "lists 1 groups; expected 2"},
		{"nobody confirms", func(s *tale) { confirmed(s, 0, 0) }, "the groups have 0 nodes"},
		{"a charge of others", func(s *tale) { confirmed(s, 7, 0) }, "the record has 6 updates"},
		{"counted and not confirmed",
			func(s *tale) { confirmed(s, 7, 0); nth[*Charged](s, 0).Nodes = 3 },
			"group 2 did not confirm"},
		{"counted with a bad sum", func(s *tale) { counted(s).Groups = []uint32{1, 2} },
			"failed verification"},
		{"counted twice", func(s *tale) { counted(s).Groups = []uint32{1, 1} },
			"are incorrect or not sorted"},
		{"left out in silence", func(s *tale) { counted(s).LeftOut = nil },
			"are incorrect or not sorted"},
		{"nobody counts", func(s *tale) {
			counted(s).Groups, counted(s).LeftOut = nil, strings.Split("abcefg", "")
		}, "the groups have 0 nodes"},
		{"closed with the weight of all", func(s *tale) { nth[*RoundClosed](s, 1).Weight = 6 },
			"3 updates with total weight 6"},
		{"a node of no group at fault", func(s *tale) { nth[*Incident](s, 0).Node = "h" },
			"not in any group"},
		{"a node in place of its group", func(s *tale) { nth[*Incident](s, 2).Node = "e" },
			"does not name a group that is being unmasked"},
		{"a lesser incident later", func(s *tale) { nth[*Incident](s, 1).Reason = ReasonShape },
			"already has an equally or more severe incident"},
	})
}

func TestStepsOfAMaskedRoundAreInOrder(t *testing.T) {
	f := found(t, 1, "a")
	for _, step := range []func(*tale) Record{
		func(s *tale) Record { return nth[*GroupsFixed](s, 0) },
		func(s *tale) Record { return nth[*SharersFixed](s, 0) },
		func(s *tale) Record { return nth[*GroupsConfirmed](s, 0) },
		func(s *tale) Record { return nth[*GroupsCounted](s, 0) },
	} {
		name := step(f.maskedStory()).Kind().String()
		f.refuses(t, []forgery{
			{"no " + name, func(s *tale) { s.drop(step(s)) }, "out of order"},
			{name + " twice", func(s *tale) { s.insertAfter(step(s), copyOf(step(s))) }, "out of order"},
		})
	}
	f.refuses(t, []forgery{
		{"a plain round in a masked job", func(s *tale) {
			s.drop(nth[*GroupsFixed](s, 1))
			s.drop(nth[*SharersFixed](s, 1))
		}, "\"batch accepted\" record for round 1 of job j: the record is out of order"},
		{"groups in a plain job", func(s *tale) { s.drop(nth[*JobTerms](s, 0)) },
			"terms do not enable secure aggregation"},
	})
}

// Each of these forgeries would let coordinators obtain two sums over the same values and subtract
// them.
func TestForgedSecondSums(t *testing.T) {
	f := found(t, 1, "a")
	void := func(s *tale) *RoundVoid { return nth[*RoundVoid](s, 0) }
	uncharge := func(s *tale) { s.drop(nth[*GroupsConfirmed](s, 1)); s.drop(nth[*Charged](s, 1)) }
	f.refuses(t, []forgery{
		{"a second attempt", func(s *tale) { s.cutAt(void(s), f.maskedRound(1, 2)...) },
			"round 1 may have been unmasked"},
		{"a second attempt at a void round", func(s *tale) {
			s.cutAt(nth[*RoundOpened](s, 2), f.maskedRound(1, 2)...)
		}, "expected round 2 attempt 1"},
		{"continued", func(s *tale) {
			s.cutAt(void(s), &JobEnded{"j", "failed", ""},
				&JobControlled{Job: "j", Action: "continue", Spec: dig(1)})
		}, "not allowed at that point"},
		{"void twice", func(s *tale) { s.insertAfter(void(s), copyOf(void(s))) },
			"only the job's last attempt can be void"},
		{"void and open", func(s *tale) { s.drop(nth[*RoundAbandoned](s, 0)) }, "is still open"},
		{"void statistics", func(s *tale) {
			s.cutAt(nth[*GroupsCounted](s, 0), &RoundAbandoned{"j", 0, 1, "x"},
				&RoundVoid{"j", 0, 1, false})
		}, "would compute the same sum again"},
		{"void training that repeats", func(s *tale) { nth[*JobTerms](s, 0).Repeats = true },
			"would compute the same sum again"},
		{"void without a charge", uncharge, "the flag must be set if and only if"},
		{"skipped without a restore", func(s *tale) { uncharge(s); void(s).Skipped = true },
			"no restore"},
		{"a newcomer in a fixed group", func(s *tale) { nth[*GroupsFixed](s, 1).GroupOf[3] = 1 },
			"does not match the job's fixed sets"},
	})
	// If all of abcd survive, the group's threshold would still allow a second sum without d.
	whole := func(s *tale) {
		b := nth[*BatchAccepted](s, 0)
		b.Accepted = append(b.Accepted, Accepted{"d", dig(9), 1})
		*nth[*RoundCut](s, 0), nth[*Charged](s, 0).Nodes = RoundCut{"j", 0, 1, 7, 7}, 7
		nth[*RoundClosed](s, 0).Count, nth[*RoundClosed](s, 0).Weight = 7, 7
		nth[*GroupsConfirmed](s, 0).Survivors[0], nth[*GroupsFixed](s, 1).GroupOf[3] = 15, 1
	}
	f.refuses(t, []forgery{
		{"a fixed group without a sharer", whole, "group 1 is a fixed set, but some of its members " +
			"are missing"},
		{"a fixed group without a survivor", func(s *tale) {
			whole(s)
			nth[*SharersFixed](s, 1).Sharers[0] = 15
		}, "\"groups confirmed\" record for round 1 of job j: group 1 has too few survivors, or is a fixed set"},
	})
}

func TestMasksAddLittleToTheLog(t *testing.T) {
	const job, round, half = "purchase", 10_000, 1<<50 - 1
	size := 0
	for _, r := range []Record{
		&GroupsFixed{job, round, 1, dig(1), 1 << 20, slices.Repeat([]uint32{1, 2}, 50),
			[]GroupTerms{{26, 2, 1}, {26, 2, 1}}, false, false, nil},
		&SharersFixed{job, round, 1, dig(1), []uint64{half, half}},
		&GroupsConfirmed{job, round, 1, dig(1), []uint64{half, half}},
		&GroupsCounted{job, round, 1, []uint32{1, 2}, nil, nil},
	} {
		size += len(Encode(r))
	}
	t.Logf("%d bytes for a round of 100 nodes", size)
	if size >= 350 {
		t.Fail()
	}
}
