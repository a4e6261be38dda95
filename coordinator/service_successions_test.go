package coordinator

import (
	"testing"

	"choir.example/privacy/audit"
	"choir.example/privacy/dp"
)

func TestSuccessorHearsTheMostThatEachJobWasPaid(t *testing.T) {
	on := func(day dp.Day, n int64) dp.Counts {
		return dp.Counts{}.Add(dp.Window{From: day, To: day + 1}, n)
	}
	jobs := paidByJob(audit.Ledger{Accounts: map[string]*audit.Account{
		"once":  {Paid: map[string]audit.Paid{"a": {Rounds: 2}, "b": {Rounds: 1}, "c": {Rounds: 9}}},
		"other": {Paid: map[string]audit.Paid{"c": {Rounds: 9}}},
		"daily": {Window: 3, Paid: map[string]audit.Paid{"a": {Rounds: 2}, "b": {Rounds: 3}},
			Days: map[string]*audit.Days{"a": {Entry: on(7, 1), Rounds: on(7, 2)}, "b": {Rounds: on(8, 3)}}},
	}}, []string{"a", "b"})
	if daily := jobs["daily"]; len(jobs) != 2 || jobs["once"].Rounds != 2 || daily.Days.On(7) != 2 ||
		daily.Days.On(8) != 3 || daily.Entry.On(7) != 1 {
		t.Errorf("a and b have paid %+v", jobs)
	}
}
