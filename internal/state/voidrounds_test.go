package state_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/state"
)

// interruptions lists the ways in which a charged round can end without a result.
var interruptions = map[string]func(f *fleet){
	"abandoned": func(f *fleet) { f.must(f.abandon("")) },
	"stopped":   func(f *fleet) { f.must(f.control("stop", 0)); f.must(f.abandon("")) },
	"restored":  (*fleet).restoreCluster,
	"halted": func(f *fleet) {
		f.tell(`decide { record: $decide(olga 1 halt j) }`)
		f.must(f.abandon(""))
		f.tell(`decide { record: $decide(olga 2 approve j) }`)
	},
}

// A second attempt with one node fewer would reveal that node's update as the difference of the two
// sums.
func TestGuardNoSecondAttemptAfterTheCharge(t *testing.T) {
	for name, interrupt := range interruptions {
		t.Run(name, func(t *testing.T) {
			f := newFleet(t, "masked", given+"rounds: 3")
			f.charge("abcd", "abcd")
			interrupt(f)
			if f.job().Ended() {
				f.must(f.control("continue", 0))
			}
			attempt := max(f.job().Past, 1) + 1
			f.refuses(f.try(`open_round { key { job: "j" round: 1 attempt: %d } kind: ROUND_KIND_TRAIN
				roster: 8 available: $bits(11100000) term: 1 model: @model-0 }`, attempt), "out of date")
			f.round(0)
			if j := f.job(); j.Trained != 2 || f.before.Nodes["d"].Spent != 1 {
				t.Errorf("round %d closed, and d paid for %d", j.Trained, f.before.Nodes["d"].Spent)
			}
		})
	}
}

// These rounds would send the same values again, even under a new round number.
func TestGuardARepeatingSumEndsTheJobForGood(t *testing.T) {
	for _, c := range []struct{ round, algorithm, settings string }{
		{"statistics", "masked", ""},
		{"evaluation", "masked", given},
		{"fedsgd", "fedsgd", given + "rounds: 3"},
	} {
		for name, interrupt := range interruptions {
			t.Run(c.round+" "+name, func(t *testing.T) {
				f := newFleet(t, c.algorithm, c.settings)
				f.charge("abcd", "abcd")
				interrupt(f)
				f.refuses(f.control("continue", 0), "submit a new job")
				f.refuses(f.control("continue", 5), "submit a new job")
				if name == "stopped" || name == "halted" {
					f.wantEnd(state.JobStopped, "submit a new job")
				} else {
					f.wantEnd(state.JobFailed, "submit a new job")
				}
			})
		}
	}
}

func TestAMaskedRoundIsTriedAgainBeforeItsCharge(t *testing.T) {
	f := newFleet(t, "masked", "")
	f.collect("abc", "abc")
	f.tell(`cut_round { KEY }`)
	f.must(f.abandon(""))
	f.wantNext("0.2")
}

func TestVoidRoundsInARowFailTheJob(t *testing.T) {
	f := newFleet(t, "masked", given+"rounds: 9 max_attempts: 2")
	f.void()
	f.round(0)
	f.must(f.open("abc"))
	f.must(f.abandon("")) // an abandoned attempt does not count as a void round
	f.void()
	f.wantNext("4.1")
	f.void()
	f.wantEnd(state.JobFailed, "2 rounds in a row are void, the last is round 4: lost")
	f.must(f.control("continue", 0))
	f.void()
	f.charge("abc", "abc")
	f.restoreCluster() // a restore does not count as a failure
	f.wantNext("7.1000001")
}

func TestAJobWithOnlyVoidRoundsReleasesNothing(t *testing.T) {
	f := newFleet(t, "masked", given+"rounds: 1 validation: @set")
	f.void()
	f.wantEnd(state.JobFailed, "no training round closed")
	f.refuses(f.control("continue", 0), "choir job continue j --rounds N")
	f.must(f.control("continue", 2))
	f.round(0)
	f.void()
	f.wantNext("none")
	f.must(f.publish(2))
	if notes := fmt.Sprint(f.job().Notes()); !strings.Contains(notes,
		"void rounds, which produced no model: 2") {
		t.Errorf("notes %q", notes)
	}
	f.must(f.control("continue", 1))
	f.void()
	f.wantEnd(state.JobFailed, "no training round closed")
}

func TestTheEvaluationFollowsAVoidLastRound(t *testing.T) {
	f := newFleet(t, "masked", given+"rounds: 2")
	f.round(0)
	f.void()
	f.round(30)
	f.tell(`publish_release { job: "j" round: 1 term: 1 evaluation { job: "j" round: 3 attempt: 1 }
		variants { name: "float32" blob: @model-1 bytes: 9 } }`)
	f.wantEnd(state.JobFinished, "")
}

func TestBestRoundAndEarlyStoppingPassOverVoidRounds(t *testing.T) {
	f := newFleet(t, "masked", given+`rounds: 20 release: "best" patience: 2 validation: @set
		keep_models: 2`)
	// each round evaluates the model of the previous closed round
	for _, good := range []int{5, 90, 20} {
		f.round(good)
		f.void()
	}
	f.round(20)
	j := f.job()
	var kept []uint64
	for _, r := range j.Kept() {
		kept = append(kept, r.Number)
	}
	if j.Best.Round != 1 || j.Early != 7 || !slices.Equal(kept, []uint64{7, 5}) {
		t.Fatalf("best round %d, last round %d, kept %v", j.Best.Round, j.Early, kept)
	}
	f.must(f.publish(1))
}

func TestARecurringJobRestsAfterARunOfVoidRounds(t *testing.T) {
	f := newFleet(t, "masked", given+`rounds: 1 every_ms: 60000 every_rounds: 1 validation: @set
		max_attempts: 3`)
	again := func() {
		t.Helper()
		f.tell(`control_job { job: "j" action: "again" time_ms: %d term: 1
			baseline { version: 1 comparable: true start: @model-1 } }`, f.job().Wakes)
	}
	f.round(0)
	f.must(f.publish(1))
	again()
	f.charge("abc", "abc")
	f.must(f.control("pause", 0))
	f.must(f.abandon(""))
	f.must(f.control("resume", 0))
	if j := f.job(); j.Wakes != 65000 || !strings.Contains(j.Reason, "round 2, the last, is void") {
		t.Fatalf("it wakes at %d: %s", j.Wakes, j.Reason)
	}
	f.refuses(f.publish(1), "out of date")
	again()
	f.round(0)
	f.must(f.publish(3))
}

func TestUsedNumbersAreSkippedOnlyAfterARestore(t *testing.T) {
	f := newFleet(t, "masked", given+"rounds: 4 max_attempts: 1")
	f.round(0)
	f.must(f.open("abc"))
	f.refuses(f.abandon("skip: true"), "after a restore")
	f.restoreCluster()
	f.wantNext("2.1000001")
	for range 2 {
		f.must(f.open("abc"))
		f.must(f.abandon("skip: true"))
	}
	if m := f.job().Current().Masks; !m.Void || !m.Skipped || f.before.Nodes["a"].Spent != 1 {
		t.Errorf("%+v, and a paid for %d rounds", m, f.before.Nodes["a"].Spent)
	}
	f.wantNext("4.1000001")
	f.charge("abc", "abc")
	f.refuses(f.abandon("skip: true"), "before the round is charged")
	f.must(f.close("1", 0))
	f.must(f.open("abc")) // the evaluation round
	f.must(f.abandon("skip: true"))
	f.wantEnd(state.JobFailed, "submit a new job")
}
