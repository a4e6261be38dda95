package outbox

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"choir.example/fedavg"
	"choir.example/node/internal/nodetest"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

// Coordinators return a refusal for every update of a round that ended long ago, even one that was
// counted. The journal still lists such an update as counted.
func TestCountedUpdateStaysCounted(t *testing.T) {
	t.Parallel()
	j, err := openJournal(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer j.close()
	task := &choirv1.Task{Key: &choirv1.RoundKey{Job: "job", Round: 3}, Job: &choirv1.JobSpec{}}
	h, update := fedavg.Header{Job: "job", Round: 3}, [32]byte{1}
	for _, a := range []*Ack{{Receipt: &audit.Receipt{Index: 7}},
		{Refusal: &audit.Refusal{Index: 8, Reason: "the round is too old to answer for"}}} {
		if err := j.recordSending(task, update, 999, time.Now(), Protection{Clip: 1.5}); err != nil {
			t.Fatal(err)
		}
		if _, err := j.recordAck(h, update, a); err != nil {
			t.Fatal(err)
		}
	}
	if all := j.All(); len(all) != 1 || all[0].Outcome != OutcomeCounted || all[0].Index != 7 ||
		all[0].Reason != "" {
		t.Errorf("the owner reads %+v", all)
	}
}

// The reasons are literals, because released coordinators send exactly these texts.
func TestLateRefusalLeavesTheOutcomeUnknown(t *testing.T) {
	t.Parallel()
	for reason, want := range map[string]string{
		"the round is too old to answer for": OutcomeUnknown,
		"the job was deleted":                OutcomeUnknown,
		"closed without this update":         OutcomeRefused,
	} {
		dir := t.TempDir()
		old := Sent{Job: "job", Round: 2, Outcome: OutcomeRefused, Reason: reason} // from version 4
		if err := os.WriteFile(filepath.Join(dir, journalFile), old.line(), 0o600); err != nil {
			t.Fatal(err)
		}
		j, err := openJournal(dir)
		if err != nil {
			t.Fatal(err)
		}
		defer j.close()
		task, update := &choirv1.Task{Key: &choirv1.RoundKey{Job: "job", Round: 3}}, [32]byte{1}
		if err := j.recordSending(task, update, 999, time.Now(), Protection{}); err != nil {
			t.Fatal(err)
		}
		got, err := j.recordAck(fedavg.Header{Job: "job", Round: 3}, update,
			&Ack{Refusal: &audit.Refusal{Reason: reason}})
		if err != nil || got != want {
			t.Errorf("%s: outcome %q, error %v, want %q", reason, got, err, want)
		}
		if all := j.All(); len(all) != 2 || all[0].Outcome != want || all[1].Outcome != want {
			t.Errorf("%s: the journal has %+v, want two with the outcome %q", reason, all, want)
		}
	}
}

// The journal has a maximum length. After a power cut it drops only the incomplete line.
func TestJournalIsBoundedAndSurvivesTornLines(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	j, err := openJournal(dir)
	if err != nil {
		t.Fatal(err)
	}
	task := &choirv1.Task{Key: &choirv1.RoundKey{Job: "job"}, Kind: choirv1.RoundKind_ROUND_KIND_TRAIN}
	for i := range maxSent + 10 {
		j.add(Sent{Job: "old", Round: uint64(i), Outcome: OutcomeCounted})
	}
	if err := j.recordSending(task, [32]byte{1}, 999, time.Now(), Protection{Clip: 1.5}); err != nil {
		t.Fatal(err)
	}
	if _, err := j.recordAck(fedavg.Header{Job: "job"}, [32]byte{1},
		&Ack{Refusal: &audit.Refusal{Index: 7, Reason: "late"}}); err != nil {
		t.Fatal(err)
	}
	all := j.All()
	last := all[len(all)-1]
	if len(all) != maxSent || last.Outcome != OutcomeRefused || last.Reason != "late" ||
		last.Index != 7 || last.Clip != 1.5 {
		t.Errorf("%d entries, the last is %+v", len(all), last)
	}
	if err := errors.Join(j.rewrite(), j.close()); err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(dir, journalFile)
	whole, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	nodetest.WriteFile(t, path, append(whole, whole[:40]...))
	again, err := openJournal(dir)
	if err != nil || len(again.All()) != maxSent || again.All()[maxSent-1] != last {
		t.Errorf("after a torn line: %d entries, %v", len(again.All()), err)
	}
	if err := again.recordSending(task, [32]byte{2}, 1, time.Now(), Protection{}); err != nil {
		t.Fatal(err)
	}
	_ = again.close()
	third, err := openJournal(dir)
	if err != nil || third.All()[maxSent-1].Bytes != 1 {
		t.Errorf("what is written after a torn line is lost: %v", err)
	}
	_ = third.close()
}

func TestPlainJobsLeaveOutNoisedUpdates(t *testing.T) {
	t.Parallel()
	j := &Journal{sent: []Sent{{Job: "plain", Mechanism: "none"}, {Job: "job", Mechanism: "gaussian"}}}
	if jobs := j.PlainJobs(); !slices.Equal(jobs, []string{"plain"}) {
		t.Errorf("plain jobs are %q", jobs)
	}
}
