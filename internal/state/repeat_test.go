package state_test

import (
	"strings"
	"testing"

	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"
)

const daily = `every_ms: 86400000 every_rounds: 1 rounds: 1 `

// openInSets opens the next round of a job with fixed sets for the nodes a, b and c.
func (f *fleet) openInSets() *state.Round {
	f.Helper()
	j := f.job()
	key, kind, ok := j.Next(j.MustSpec())
	if !ok {
		f.Fatalf("no next round: %s, %s", j.Shown(), j.Reason)
	}
	c := &choirv1.OpenRound{Key: key, Kind: kind, Roster: f.before.Roster, Term: 1, TimeMs: 5000,
		Available: state.Bitmap([]bool{true, true, true, 7: false}), Sets: true}
	switch kind {
	case choirv1.RoundKind_ROUND_KIND_TRAIN:
		c.Model = j.Model[:]
	case choirv1.RoundKind_ROUND_KIND_EVALUATE:
		c.Candidates = [][]byte{j.Model[:]}
	}
	data, err := state.Encode(&choirv1.Command{Body: &choirv1.Command_OpenRound{OpenRound: c}})
	f.must(err)
	f.must(f.apply(data))
	return f.job().Current()
}

// chargeInSets runs the next round until the set of a, b and c is charged.
func (f *fleet) chargeInSets() {
	f.Helper()
	if f.openInSets().Masks.Whole {
		f.must(f.group("abc"))
	} else {
		f.must(f.inSets("abc", "7"))
	}
	f.must(f.share("abc"))
	f.must(f.send("abc"))
	f.tell(`cut_round { KEY }`)
	f.must(f.confirm("1"))
}

func (f *fleet) beginNextRun() {
	f.Helper()
	f.tell(`control_job { job: "j" action: "again" time_ms: %d term: 1 }`, f.job().Wakes)
}

// A second sum over the same set reveals nothing new.
func TestARecurringJobRepeatsASumOverItsFixedSets(t *testing.T) {
	for _, c := range []struct{ round, algorithm, settings string }{
		{"statistics", "masked", ""},
		{"public validation", "masked", "validation: @set"},
		{"evaluation", "masked", given},
		{"trees", "trees", given},
	} {
		for name, interrupt := range interruptions {
			t.Run(c.round+" "+name, func(t *testing.T) {
				f := newFleet(t, c.algorithm, daily+c.settings)
				f.adopt(4)
				if c.round == "evaluation" {
					f.round(0)
				}
				f.chargeInSets()
				used := f.job().Current().Number
				interrupt(f)
				if f.job().Ended() {
					f.refuses(f.control("continue", 5), "without --rounds")
					f.must(f.control("continue", 0))
				}
				f.beginNextRun()
				r := f.openInSets()
				gathers := r.Kind == choirv1.RoundKind_ROUND_KIND_STATISTICS
				if r.Number <= used || gathers != (used == 0) {
					t.Errorf("round %d, %v, follows round %d", r.Number, r.Kind, used)
				}
				if sets := f.job().Fixed; len(sets) != 1 || strings.Join(sets[0], "") != "abc" {
					t.Errorf("its sets are %v", sets)
				}
			})
		}
	}
}

func TestARunAfterASkippedSumPassesAllNumbersThatARestoreHasLost(t *testing.T) {
	f := newFleet(t, "trees", daily+given)
	f.adopt(4)
	f.restoreCluster()
	f.openInSets()
	f.must(f.abandon("skip: true time_ms: 6000"))
	f.wantEnd(state.JobRunning, "its run failed")
	f.beginNextRun()
	if r := f.openInSets(); r.Number <= uint64(f.job().Past) {
		t.Errorf("it goes on with round %d", r.Number)
	}
}

// The gradients of fedsgd are not summed over sets, and a job that runs once has no next run.
func TestGuardFixedSetsDoNotSaveEveryRepeatingSum(t *testing.T) {
	for algorithm, settings := range map[string]string{"fedsgd": daily + given, "masked": ""} {
		f := newFleet(t, algorithm, settings)
		f.adopt(4)
		f.chargeInSets()
		f.must(f.abandon(""))
		f.wantEnd(state.JobFailed, "submit a new job")
	}
}
