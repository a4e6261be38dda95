package state_test

import (
	"errors"
	"strings"
	"testing"

	"choir.example/internal/state"
	"choir.example/privacy/seal"
)

func (d *recurring) recall(version uint64) {
	d.Helper()
	d.tell(`give_order { record: %s }`, d.recallOrder(seal.RoleOperator, "m", version))
}

func TestARestingJobTellsOfARecallAtOnce(t *testing.T) {
	d := backedByAll(t, "")
	d.run(everybody, state.RunReleased)
	want := func(held bool, part string) {
		t.Helper()
		_, reason := d.before.Result(d.job())
		if got := d.before.HeldByRecall(d.job()); got != held || !strings.Contains(reason, part) {
			t.Errorf("held %v: %q, want %v: %q", got, reason, held, part)
		}
	}
	want(false, "")
	d.recall(2)
	want(false, "the job's release 2 was recalled, and nodes now receive release 3")
	d.recall(1)
	const fix = "release 3 of m was recalled; to train from scratch, " +
		"change a setting with choir job update"
	want(true, fix)
	err := d.control("continue", 0)
	if !errors.Is(err, state.ErrState) || !strings.Contains(err.Error(), fix) {
		t.Errorf("continue: %v", err)
	}
}
