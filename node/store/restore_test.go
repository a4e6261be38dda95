package store

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"testing"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/internal/testutil/tier"
	"choir.example/node/internal/nodetest"
)

// streamOf returns the stream of a table with some frames, as pairs of a kind and a body.
func streamOf(t testing.TB, frames ...any) []byte {
	var out bytes.Buffer
	w := newFrameWriter(&out)
	w.write(frameSchema, nodetest.Schema(t).Encode())
	for i := 0; i < len(frames); i += 2 {
		w.write(byte(frames[i].(rune)), frames[i+1].([]byte))
	}
	must(t, errors.Join(w.err, w.w.Flush()))
	return out.Bytes()
}

// blockFrame returns the body of a frame with one row.
func blockFrame(place byte, row schemas.Row, m Meta) []byte {
	rows := Batch{width: len(row)}
	rows.add(row, m)
	return append([]byte{place, 0}, rows.encode(&Shape{})...)
}

func restoreStream(s *Store, magic string, stream []byte) error {
	tx, err := s.beginRestore()
	if err != nil {
		return err
	}
	defer tx.Abort()
	if err := tx.readBackup(bytes.NewReader(append([]byte(magic), stream...))); err != nil {
		return err
	}
	return tx.commitRestore(s)
}

func TestMalformedBlocksAreRefused(t *testing.T) {
	row, train := schemas.Row{1, 1, 0, 1, 1}, Meta{Part: Train}
	file, good := []byte(`{"file":"a","rows":1}`), blockFrame(1, row, train)
	feedback := []byte(`{"rows":0,"feedback":true}`)
	s := openTestStore(t, t.TempDir())
	for i, c := range []struct {
		frames []any
		says   string
	}{
		{[]any{frameBlock, good}, "wrong place"},
		{[]any{frameImport, file, frameRow, make([]byte, 40)}, "wrong place"},
		{[]any{frameValue, []byte("\x07shape/0")}, "wrong place"},
		{[]any{frameImport, file, frameBlock, good[:len(good)-1]}, "malformed"},
		{[]any{frameImport, file, frameBlock, blockFrame(0, row, train)}, "malformed"},
		{[]any{frameImport, file, frameBlock, good, frameImport, file, frameBlock, good}, "malformed"},
		{[]any{frameImport, file, frameBlock, blockFrame(1, row, Meta{})}, "does not fit"},
		{[]any{frameImport, file, frameBlock, blockFrame(1, schemas.Row{1, 1, 3, 1, 1}, train)},
			"row 1 of import a does not fit"},
		{[]any{frameImport, file, frameImport, file}, "has 0 rows in the backup, want 1"},
		{[]any{frameImport, feedback, frameImport, feedback}, "as an earlier one is"},
	} {
		t.Run(fmt.Sprint(i), func(t *testing.T) {
			nodetest.WantError(t, restoreStream(s, backupMagic, streamOf(t, c.frames...)), c.says)
			wantNothing(t, s, 0)
		})
	}
}

// A backup of the first version gives the parts that its digest deals, and its answers.
func TestOldBackupIsRestored(t *testing.T) {
	row, err := nodetest.Schema(t).EncodeRow(schemas.Row{1, 1, 0, 1, 1})
	must(t, err)
	frames := []any{frameImport, []byte(`{"file":"a","sha256":"aa","time":"2026-01-02T03:04:05Z",` +
		`"rows":50,"shares":{"train":80,"validation":20}}`)}
	for range 50 {
		frames = append(frames, frameRow, row)
	}
	d := FeedbackKeyOf("p")
	frames = append(frames, frameImport, []byte(`{"rows":1,"shares":{"train":100},"feedback":true}`),
		frameRow, row, frameFeedbackKey, d[:], frameEnd, []byte{51})
	s := openTestStore(t, t.TempDir())
	must(t, restoreStream(s, oldBackupMagic, streamOf(t, frames...)))
	sn := s.Snapshot()
	defer sn.Close()
	for i, r := range listOf(t, sn)[:50] {
		if r.meta.Part != PartOfRow(DefaultShares(), "aa", i+1) || r.meta.Arrived != 1767323045 {
			t.Errorf("row %d has %+v", i+1, r.meta)
		}
	}
	if err := s.AddExample("p", schemas.Row{1, 1, 0, 1, 1}, time.Now()); !errors.Is(err, ErrAnswered) {
		t.Errorf("answered twice: %v", err)
	}
}

// Values travel with a backup, except local ones.
func TestBackupLeavesOutLocalValues(t *testing.T) {
	s, to := toyStore(t, t.TempDir(), 1), openTestStore(t, t.TempDir())
	must(t, commitEdit(t, s, func(tx *change) error {
		return errors.Join(tx.PutValue("a", nil), tx.PutValue(LocalPrefix+"a", nil))
	}))
	var plain bytes.Buffer
	writePlainBackup(t, s, &plain)
	must(t, restoreStream(to, "", plain.Bytes()))
	if len(to.names("a")) != 1 || len(to.names(LocalPrefix+"a")) != 0 {
		t.Errorf("restored %q", to.names(""))
	}
}

func TestRestoreSurvivesAFaultAtEachWrite(t *testing.T) {
	tier.Long.Require(t)
	from, dir := bulkyStore(t, t.TempDir(), 2500), t.TempDir()
	addExample(t, from, "p", make(schemas.Row, 129))
	var plain bytes.Buffer
	writePlainBackup(t, from, &plain)
	empty := openTestStore(t, dir)
	must(t, empty.Close())
	atEachWrite(t, dir, empty.box,
		func(s *Store) error { return restoreStream(s, "", plain.Bytes()) },
		func(s *Store, done bool) {
			if s.Schema() == nil && !done {
				wantNothing(t, s, 0)
				return
			}
			wantCount(t, s, Train, 2501)
			if err := s.AddExample("p", make(schemas.Row, 129), time.Now()); !errors.Is(err, ErrAnswered) {
				t.Errorf("answered twice: %v", err)
			}
		})
}

// Whatever a backup holds, reading it does not panic, and what it accepts can be read again.
func FuzzBackupStream(f *testing.F) {
	f.Add(streamOf(f, frameValue, []byte("\x01ab"), frameImport, []byte(`{"file":"a","rows":1}`),
		frameBlock, blockFrame(1, schemas.Row{1, 0.1, 0, 1, 1}, Meta{Part: Train}), frameEnd, []byte{1}))
	s := openTestStore(f, f.TempDir())
	f.Fuzz(func(t *testing.T, stream []byte) {
		for _, old := range []bool{false, true} {
			tx, err := s.beginRestore()
			must(t, err)
			if tx.readTable(bufio.NewReader(bytes.NewReader(stream)), old) == nil {
				must(t, editBlocks(tx, func(*Batch) {}, tx.Rewrite))
				_, err = tx.nextState()
			}
			tx.Abort()
			must(t, err)
		}
	})
}

// writePlainBackup writes the plaintext of a backup.
func writePlainBackup(t *testing.T, s *Store, plain *bytes.Buffer) {
	t.Helper()
	sn := s.Snapshot()
	defer sn.Close()
	must(t, sn.writeBackup(t.Context(), plain, nil))
}
