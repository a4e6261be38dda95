package node

import (
	"testing"
	"testing/synctest"
	"time"

	"choir.example/fedavg"
	"choir.example/node/internal/fedtest"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

// Coordinators refuse all updates of a round that ended long ago, even counted ones. The journal
// keeps them as counted.
func TestCountedUpdateStaysCounted(t *testing.T) {
	j, err := openJournal(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer j.close()
	task := &choirv1.Task{Key: &choirv1.RoundKey{Job: "job", Round: 3}, Job: &choirv1.JobSpec{}}
	h, update := fedavg.Header{Job: "job", Round: 3}, [32]byte{1}
	for _, a := range []*answer{{receipt: &audit.Receipt{Index: 7}},
		{refusal: &audit.Refusal{Index: 8, Reason: "the round is too old to answer for"}}} {
		if err := j.sending(task, update, 999, time.Now(), MaskedRound{}); err != nil {
			t.Fatal(err)
		}
		if _, err := j.answered(h, update, a); err != nil {
			t.Fatal(err)
		}
	}
	if all := j.all(); len(all) != 1 || all[0].Outcome != OutcomeCounted || all[0].Index != 7 ||
		all[0].Reason != "" {
		t.Errorf("the owner reads %+v", all)
	}
}

// After a restart a node reports the rounds that it has finished, because coordinators that restart
// at the same time offer old ones. It does not report rounds without an answer.
func TestFinishedRoundsAreNotDoneAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, dir, heard := newTestFederation(t, "test"), t.TempDir(), &fedtest.PollRecorder{}
		p.Coordinator("c1", heard.Service())
		now := time.Now().Add(time.Hour)
		j, err := openJournal(dir)
		if err != nil {
			t.Fatal(err)
		}
		for _, s := range []Sent{
			// of a federation before
			{Job: "old", Round: 9, Outcome: OutcomeCounted, Time: now.Add(-30 * 24 * time.Hour)},
			{Job: "a", Round: 6, Attempt: 1, Outcome: OutcomeCounted, Time: now},
			{Job: "b", Round: 1, Attempt: 2, Outcome: OutcomeRefused, Time: now},
			{Job: "a", Round: 7, Attempt: 1, Outcome: OutcomeCounted, Time: now},
			{Job: "a", Round: 8, Attempt: 1, Outcome: OutcomePending, Time: now},
		} {
			if err := j.write(s); err != nil {
				t.Fatal(err)
			}
		}
		if err := j.close(); err != nil {
			t.Fatal(err)
		}
		stop := started(t, p.node(dir, nil, "c1"))
		synctest.Wait()
		stop()
		first := heard.All()[0]
		if f := first.Finished; len(f) != 2 || f[0].Job != "b" || f[0].Attempt != 2 || f[1].Job != "a" ||
			f[1].Round != 7 || first.Done.Job != "a" {
			t.Errorf("it has finished with %v", f)
		}
	})
}
