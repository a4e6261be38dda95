package training

import (
	"testing"
	"time"

	"choir.example/internal/job/jobspec"
	outside "choir.example/internal/job/trainer"
	"choir.example/internal/job/trainercode"
	choirv1 "choir.example/proto/choir/v1"
)

// A node cannot see the files of a trainer on a socket, so it accepts a declined job again after a
// while, or once the job names other code.
func TestOtherCodeIsCheckedAgain(t *testing.T) {
	programs, err := OpenPrograms(outside.Config{Socket: "unused"}, t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	now := time.Unix(1000, 0)
	w := &Trainer{Programs: programs, Now: func() time.Time { return now }}
	lacking := trainercode.Of(map[string][]byte{trainercode.Script: []byte("pass")})
	run := trainerRun{program: programs.rounds, checked: now,
		otherCode: &outside.OtherCodeError{Want: lacking}}
	w.Runs.set("daily", run)
	declines := func(code string) bool {
		job := &Spec{JobSpec: &choirv1.JobSpec{Name: "daily"},
			Declared: jobspec.Declared{Code: code}}
		return externalBackend{}.check(w, job, nil) != nil
	}
	w.RecheckCode(t.Context())
	if !declines(lacking.Digest()) || len(w.Runs.Alerts()) != 1 {
		t.Error("the node accepts code that it lacks")
	}
	if declines("updated") {
		t.Error("the node declines code that it has not checked")
	}
	if alerts := w.Runs.Alerts(); alerts != nil {
		t.Errorf("after a job update: %v", alerts)
	}
	w.Runs.set("daily", run)
	now = now.Add(recheckCode)
	if declines(lacking.Digest()) {
		t.Error("the node does not check again")
	}
	w.RecheckCode(t.Context())
	if alerts := w.Runs.Alerts(); alerts != nil {
		t.Errorf("after a check that found no other code: %v", alerts)
	}
}
