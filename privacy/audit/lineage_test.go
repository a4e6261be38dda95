package audit

import (
	"fmt"
	"testing"
)

// lineageRound returns the records of a round that starts from the model numbered from and produces
// the model numbered to.
func lineageRound(job string, round uint64, from, to byte, nodes ...string) []Record {
	batch := &BatchAccepted{Job: job, Round: round}
	for _, node := range nodes {
		batch.Accepted = append(batch.Accepted, Accepted{Node: node})
	}
	return []Record{&RoundOpened{Job: job, Round: round, Model: [32]byte{from}}, batch,
		&RoundClosed{Job: job, Round: round, Model: [32]byte{to}}}
}

func lineageRelease(job string, version uint64, model byte) Record {
	return &Released{Model: "m", Version: version, Job: job,
		Variants: []Variant{{Blob: [32]byte{model}}}}
}

func TestLineage(t *testing.T) {
	var log []Record
	add := func(records ...Record) { log = append(log, records...) }
	add(lineageRound("first", 0, 0, 1, "a")...)
	add(lineageRound("first", 1, 1, 2, "abandoned")[:2]...)
	masked := lineageRound("first", 1, 1, 2, "a", "b", "uncounted")
	add(masked[0], masked[1], &GroupsCounted{Job: "first", LeftOut: []string{"uncounted"}}, masked[2])
	add(lineageRound("first", 2, 2, 3, "late")...)
	add(lineageRelease("first", 1, 2)) // the best model, not the last
	// An unrelated job happens to produce the same files as the first job.
	add(lineageRound("twin", 0, 0, 1, "twin")...)
	add(lineageRound("twin", 1, 1, 2, "twin")...)
	add(&StartModel{Job: "second", Blob: [32]byte{9}, Model: "m", Version: 1})
	add(lineageRound("second", 1, 9, 10, "c")...)
	add(lineageRelease("second", 2, 10))
	add(&StartModel{Job: "push", Blob: [32]byte{20}}, lineageRelease("push", 3, 20))
	add(&RolledOut{Model: "m", Version: 4, From: 2}, lineageRelease("second", 4, 10))
	// A recurring job continues from another job's release, so its own earlier rounds drop out of
	// the lineage.
	add(&Baseline{Job: "twin", Model: "m", Version: 3, Start: [32]byte{21}})
	add(lineageRound("twin", 2, 21, 22, "d")...)
	add(lineageRelease("twin", 5, 22))

	l := LineageOf(log)
	const first = "first [0 1] map[a:2 b:1];"
	for i, want := range []string{first, "second [1] map[c:1];" + first, "push [] map[];",
		"second [1] map[c:1];" + first, "twin [2] map[d:1];push [] map[];"} {
		got := ""
		for _, x := range l.Trainings(l.Releases[i]) {
			got += fmt.Sprintf("%s %v %v;", x.Job, x.Rounds, x.Nodes)
		}
		if got != want {
			t.Errorf("release %d: %s, want %s", i+1, got, want)
		}
	}
	for node, want := range map[string]string{"a": "[1 2 4]", "c": "[2 4]", "d": "[5]", "late": "[]",
		"abandoned": "[]", "uncounted": "[]", "twin": "[]"} {
		versions := []uint64{}
		for _, r := range l.LearntFrom(node) {
			versions = append(versions, r.Version)
		}
		if fmt.Sprint(versions) != want {
			t.Errorf("releases %v have learnt from %s, want %s", versions, node, want)
		}
	}
	if last := l.LearntFrom("a")[1].Jobs["first"].Round; last != 1 {
		t.Errorf("the last round of a is %d, want 1", last)
	}
}
