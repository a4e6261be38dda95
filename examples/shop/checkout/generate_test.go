package main

import (
	"math/rand/v2"
	"regexp"
	"testing"
)

func TestSyntheticPayments(t *testing.T) {
	draw := func(seed uint64) string {
		return string(syntheticPayments(rand.New(rand.NewPCG(seed, 0))))
	}
	file := draw(1)
	if file != draw(1) || file == draw(2) {
		t.Error("the seed does not determine the payments")
	}
	count := func(rows string) int { return len(regexp.MustCompile(rows).FindAllString(file, -1)) }
	if n := count(",\n"); n != 7*ordersPerDay {
		t.Errorf("%d payments have no outcome, want those of the last week", n)
	}
	compromised, clean := count(`2025-04-.*,T1,.*true`), count(`2025-04-.*,T20,.*true`)
	if compromised < 8 || 3*clean > compromised {
		t.Errorf("chargebacks in April: %d at T1 and %d at T20", compromised, clean)
	}
}
