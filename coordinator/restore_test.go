package coordinator

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/internal/rpc"
	"choir.example/internal/state"
	"choir.example/internal/testutil/tier"
	"choir.example/privacy/audit"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

// backup returns the backup that an operator receives, before it is encrypted.
func (f *testFederation) backup() []byte {
	f.t.Helper()
	stream, err := choirv1.NewUpkeepClient(f.connect(f.leader(), f.operator)).Backup(f.ctx(),
		&choirv1.BackupRequest{})
	var out []byte
	for err == nil {
		var m *choirv1.BlobChunk
		if m, err = stream.Recv(); err == nil {
			out = append(out, m.Data...)
		}
	}
	if !errors.Is(err, io.EOF) {
		f.t.Fatal(err)
	}
	return out
}

// outcome requests the outcome of an update for which the node has a receipt.
func (n *testNode) outcome(coordinator string, r audit.Receipt) *choirv1.Outcome {
	n.f.t.Helper()
	out, err := n.at(coordinator).GetOutcome(n.f.ctx(), &choirv1.OutcomeRequest{
		Key: &choirv1.RoundKey{Job: r.Job, Round: r.Round, Attempt: r.Attempt}, Update: r.Update[:],
	})
	if err != nil {
		n.f.t.Fatal(err)
	}
	return out
}

// After a restore, everything committed before the backup is kept, later updates get a signed
// refusal, and the round that was open is retried. Old coordinators that turn out to have survived
// detect the restore and stop, even if they form a majority.
func TestFederationIsRestored(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := startOnDisk(t)
		f.join("c2")
		f.join("c3")
		f.agreed()
		nodes := f.enrol("a", "b")
		f.rotate(false)
		f.takenOver("c1", "c2", "c3")
		f.submit(testJob(t, 5))
		f.statistics(nodes)
		answer := func(tasks []*choirv1.Task) (receipts []audit.Receipt) {
			for i, task := range tasks {
				receipts = append(receipts, nodes[i].answer(f.leader(), task, 1))
			}
			return receipts
		}
		answer(f.tasks(nodes))
		kept := answer(f.tasks(nodes))
		open := f.tasks(nodes)
		file := f.backup()
		opened, lost := answer(open), answer(f.tasks(nodes))

		var gone []*testMember
		for _, name := range []string{"c1", "c2", "c3"} {
			gone = append(gone, f.kill(name))
		}
		if err := <-gone[2].done; err != nil {
			t.Log(err)
		}
		cfg, deps := f.configure("new")
		cfg.Address = gone[2].cfg.Address
		r, err := Restore(cfg, deps, f.root, bytes.NewReader(file), 0)
		if err != nil {
			t.Fatal(err)
		}
		if !r.Known || r.Number != 1 || strings.Join(r.Lost, " ") != "c1 c2 c3" {
			t.Errorf("%+v", r)
		}
		f.voters = nil
		f.start(cfg, deps)
		answers := func() {
			t.Helper()
			f.eventually("the new coordinator leads",
				func() bool { return f.member("new").freshness.ready() == nil })
			for i, n := range nodes {
				if got := n.receipt(n.outcome("new", kept[i])); got != kept[i] {
					t.Errorf("receipt from before the backup: %+v, was %+v", got, kept[i])
				}
				for why, update := range map[string]audit.Receipt{"abandoned: lost in restore 1": opened[i],
					"lost in restore 1": lost[i]} {
					lastReported := n.outcome("new", update).GetRefusal()
					if lastReported == nil {
						t.Fatalf("want %s, but the update is not refused", why)
					}
					refusal, err := audit.DecodeRefusal(lastReported.Body)
					if err != nil || refusal.Reason != why || refusal.Update != update.Update {
						t.Errorf("%+v, %v, want %s", refusal, err, why)
					}
					who, err := seal.VerifyChain(lastReported.Chain, f.root.Certificate(), time.Now())
					if err != nil ||
						!seal.Verify(who.Key, audit.DomainRefusal, lastReported.Body,
							lastReported.Signatures[0].Signature) {
						t.Errorf("the refusal is not signed by a coordinator: %+v, %v", who, err)
					}
				}
			}
		}
		answers()
		s := f.member("new").replica.State()
		for _, r := range s.Jobs["job"].Kept() {
			if !f.member("new").blobs.Has(r.Next) {
				t.Errorf("the model of round %d is gone", r.Number)
			}
		}
		for i, task := range f.tasks(nodes) {
			if task.Key.Round != 3 || uint64(task.Key.Attempt) != audit.NumbersAfter(1)+1 {
				t.Errorf("the next task is %v", task.Key)
			}
			nodes[i].answer("new", task, 1)
		}

		for _, m := range gone[:2] {
			f.again(m)
		}
		for _, m := range gone[:2] {
			if err := <-f.member(m.cfg.Name).done; !errors.Is(err, ErrRemoved) {
				t.Errorf("%s, which the restore has put out: %v", m.cfg.Name, err)
			}
			f.mu.Lock()
			delete(f.running, m.cfg.Name)
			f.mu.Unlock()
		}

		f.voters = f.voters[:1]
		f.again(f.kill("new"))
		answers()
		if err := os.RemoveAll(gone[0].cfg.Dir); err != nil {
			t.Fatal(err)
		}
		f.join("c1") // a lost coordinator's name can be reused
		if r := audit.Verify(f.bundle(), f.root.Fingerprint(), time.Now()); !r.OK {
			t.Errorf("%+v", r)
		}
	})
}

// A restore either sets up a complete coordinator directory or leaves the directory unchanged.
func TestRestoreIsAllOrNothing(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := startOnDisk(t)
		f.agreed()
		nodes := f.enrol("a")
		f.submit(testJob(t, 2))
		f.statistics(nodes)
		f.round("c1", 0, state.PhaseClosed)
		file := f.backup()
		changed := bytes.Clone(file)
		changed[len(changed)-1] ^= 1 // the last byte belongs to a model
		stranger := newFederation(t, f.place).root
		cfg, deps := f.configure("new")
		for name, c := range map[string]struct {
			root *seal.Root
			file []byte
			want error
		}{
			"no backup":        {f.root, []byte("choir backup 1\n, of a node's rows"), ErrBadBackup},
			"empty":            {f.root, nil, ErrBadBackup},
			"cut in the state": {f.root, file[:len(backupMagic)+100], ErrBadBackup},
			"cut in a model":   {f.root, file[:len(file)-1], ErrBadBackup},
			"a model changed":  {f.root, changed, ErrBadBackup},
			"another root's":   {stranger, file, seal.ErrForeign},
		} {
			if _, err := Restore(cfg, deps, c.root, bytes.NewReader(c.file), 0); !errors.Is(err, c.want) {
				t.Errorf("%s: %v, want %v", name, err, c.want)
			}
			if err := checkUnusedDir(cfg.Dir); err != nil {
				t.Errorf("%s: %v", name, err)
			}
		}
		if _, err := Restore(cfg, deps, f.root, bytes.NewReader(file), audit.MaxRestores+1); err == nil {
			t.Error("a number that is too high is taken")
		}
		r, err := Restore(cfg, deps, f.root, bytes.NewReader(file), 7)
		if err != nil {
			t.Fatal(err)
		}
		if r.Known || r.Number != 7 {
			t.Errorf("at an address that no node knows: %+v", r)
		}
		if _, err := Restore(cfg, deps, f.root, bytes.NewReader(file), 8); !errors.Is(err, ErrUsed) {
			t.Errorf("over a coordinator: %v", err)
		}
		if _, err := os.Stat(cfg.Dir + "/identity"); err != nil {
			t.Errorf("and its files are gone: %v", err)
		}
	})
}

// A model is not deleted while a backup that includes it is being written, however many rounds
// close in the meantime.
func TestBackupHoldsItsModels(t *testing.T) {
	var p obsoleteBlobs
	a, b := state.Digest{1}, state.Digest{2}
	first, second := p.hold([]state.Digest{a, b}), p.hold([]state.Digest{a})
	first()
	if !p.isHeld(a) || p.isHeld(b) {
		t.Errorf("held: %v %v, want true false", p.isHeld(a), p.isHeld(b))
	}
	second()
	if p.isHeld(a) {
		t.Error("still held")
	}
}

func TestBackupOfManyChunks(t *testing.T) {
	var sent [][]byte // gRPC reads a chunk after Send has returned
	w := bufio.NewWriterSize(chunkWriter{func(c *choirv1.BlobChunk) error {
		sent = append(sent, c.Data)
		return nil
	}}, rpc.ChunkBytes)
	var want bytes.Buffer
	for i := range byte(10) {
		part := bytes.NewReader(bytes.Repeat([]byte{i}, 100_000))
		if err := writePart(io.MultiWriter(w, &want), part, part.Size()); err != nil {
			t.Fatal(err)
		}
	}
	if err := w.Flush(); err != nil || !bytes.Equal(slices.Concat(sent...), want.Bytes()) {
		t.Errorf("%d chunks differ from what was written; error %v", len(sent), err)
	}
}
