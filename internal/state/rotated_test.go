package state_test

import (
	"slices"
	"testing"
)

// closeWith closes the round, counting the groups selected by bits, each with three survivors. It
// proposes one grid step for the next round.
func (f *fleet) closeWith(bits string, step int) error {
	f.Helper()
	return f.try(`close_round { KEY sum: @total counted: $bits(%s) model: @model-%d steps: %d
		evaluations { updates: 3 } }`, bits, f.job().Current().Number, step)
}

// chargeAt runs a round until it is charged, and checks that it has the given grid steps.
func (f *fleet) chargeAt(groups string, steps ...int32) {
	f.Helper()
	f.charge(groups, groups)
	if r := f.job().Current(); !slices.Equal(r.Steps, steps) {
		f.Fatalf("round %d has the steps %v, want %v", r.Number, r.Steps, steps)
	}
}

func TestGuardAWrapEndsNoJob(t *testing.T) {
	f := newFleet(t, "masked", given+"rounds: 9 max_attempts: 1")
	f.chargeAt("abc")
	f.must(f.closeWith("1", -40))
	f.chargeAt("abc", -40)
	f.refuses(f.closeWith("1", -20), "too far")
	f.must(f.abandon(""))
	f.chargeAt("abc")
	f.must(f.closeWith("1", -20))
	f.chargeAt("abc", -20)
	f.must(f.abandon(""))
	f.wantNext("5.1")
	f.void() // an exact round cannot have overflowed
	f.wantEnd("failed", "void")
}

func TestAFailedGroupKeepsRoundsExact(t *testing.T) {
	f := newFleet(t, "masked", given+"rounds: 9")
	f.chargeAt("abc def")
	f.tell(`record_incident { ONLY node: "d" reason: "group-sum" }`)
	f.must(f.closeWith("10", -40))
	f.chargeAt("abc")
}

func TestGuardRepeatingRoundsHaveNoSteps(t *testing.T) {
	f := newFleet(t, "fedsgd", given+"rounds: 9")
	f.chargeAt("abc")
	f.must(f.closeWith("1", -40))
	f.chargeAt("abc")
}

func TestAContinuedJobBeginsWithAnExactRound(t *testing.T) {
	f := newFleet(t, "masked", given+"rounds: 1 validation: @set")
	f.chargeAt("abc")
	f.must(f.closeWith("1", -40))
	f.must(f.publish(1))
	f.must(f.control("continue", 1))
	f.chargeAt("abc")
}
