package store

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"
	"testing"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/internal/testutil/tier"
	"choir.example/node/internal/nodetest"
	"choir.example/node/store/internal/engine"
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
	constant := func(out []byte, x float64) []byte {
		return binary.LittleEndian.AppendUint64(append(out, 0), math.Float64bits(x))
	}
	part := slices.Index(append(Parts(), ""), m.Part)
	out := []byte{place, 0, 1}                                              // no marks, one row
	out = append(constant(constant(constant(out, float64(part)), 0), 0), 0) // no times, no feedback
	for _, x := range row {
		out = constant(out, x)
	}
	return out
}

func restoreStream(s *Store, magic string, stream []byte) error {
	r, err := BeginRestore(s)
	if err != nil {
		return err
	}
	defer r.Abort()
	if err := r.read(bytes.NewReader(append([]byte(magic), stream...))); err != nil {
		return err
	}
	return r.Commit(s)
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
	d := engine.FeedbackKeyOf("p")
	frames = append(frames, frameImport, []byte(`{"rows":1,"shares":{"train":100},"feedback":true}`),
		frameRow, row, frameFeedbackKey, d[:], frameEnd, []byte{51})
	s := openTestStore(t, t.TempDir())
	must(t, restoreStream(s, oldBackupMagic, streamOf(t, frames...)))
	sn := s.Snapshot()
	defer sn.Close()
	for i, r := range listOf(t, sn)[:50] {
		if r.meta.Part != engine.PartOfRow(DefaultShares(), "aa", i+1) || r.meta.Arrived != 1767323045 {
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
		return errors.Join(tx.PutValue("a", nil), tx.PutValue(engine.LocalPrefix+"a", nil))
	}))
	var plain bytes.Buffer
	writePlainBackup(t, s, &plain)
	must(t, restoreStream(to, "", plain.Bytes()))
	if len(to.db().State().ValueNames("a")) != 1 || len(to.db().State().ValueNames(engine.LocalPrefix+"a")) != 0 {
		t.Errorf("restored %q", to.db().State().ValueNames(""))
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
	atEachWrite(t, dir,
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
			r, err := BeginRestore(s)
			must(t, err)
			if r.readTable(bufio.NewReader(bytes.NewReader(stream)), old) == nil {
				must(t, editBlocks(r.tx, func(*engine.Rows) {}, r.tx.Rewrite))
				for _, b := range r.tx.Blocks() {
					if !b.AllAssigned() {
						t.Errorf("the block at %d could not be committed", b.Place)
					}
				}
			}
			r.Abort()
		}
	})
}

// writePlainBackup writes the plaintext of a backup.
func writePlainBackup(t *testing.T, s *Store, plain *bytes.Buffer) {
	t.Helper()
	b := NewBackup(s, nil)
	defer b.Close()
	must(t, b.writePlain(t.Context(), plain, nil))
}
