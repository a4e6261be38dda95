package recovery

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
	"choir.example/node/internal/nodetest"
	"choir.example/node/store/internal/engine"
	"choir.example/node/store/internal/ingest"
	"choir.example/node/store/internal/table"
	"choir.example/privacy/seal"
)

// A correctly encrypted backup with malformed contents is rejected.
func TestMalformedBackupIsRefused(t *testing.T) {
	lock, unlock := nodetest.LockPair(t)
	schema := nodetest.Schema(t)
	row, err := schema.EncodeRow(schemas.Row{1, 1, 0, 1, 1})
	if err != nil {
		t.Fatal(err)
	}
	record := []byte(`{"file":"a","rows":1,"shares":{"train":100}}`)
	feedback := []byte(`{"file":"feedback","rows":1,"shares":{"train":100},"feedback":true}`)
	type frame struct {
		kind byte
		body []byte
	}
	start := []frame{{frameSchema, schema.Encode()}, {frameImport, record}, {frameRow, row}}
	to := openFixture(t, t.TempDir())
	for name, c := range map[string]struct {
		frames []frame
		says   string
	}{
		"no end": {start, "EOF"},
		"other number": {append(start[:3:3], frame{frameEnd, []byte{2}}),
			"should have 2 rows, but has 1"},
		"after the end": {append(start[:3:3], frame{frameEnd, []byte{1}}, frame{frameRow, row}),
			"data after the end"},
		"a row too many": {append(start[:3:3], frame{frameRow, row}, frame{frameEnd, []byte{2}}),
			"has 2 rows in the backup; expected 1"},
		"a row of no import": {[]frame{start[0], start[2]}, "an unexpected record"},
		"two schemas":        {[]frame{start[0], start[0]}, "an unexpected record"},
		"no schema":          {[]frame{start[1]}, "an unexpected record"},
		"only an end":        {[]frame{{frameEnd, []byte{0}}}, "has no schema"},
		"a bad schema":       {[]frame{{frameSchema, []byte(`{"name":"x"}`)}}, "name and unit"},
		"a bad record": {[]frame{start[0], {frameImport, []byte("x")}},
			"import 1 of the backup"},
		"a bad row": {[]frame{start[0], start[1], {frameRow, row[1:]}},
			"row 1 of import a does not match"},
		"feedback unknown": {[]frame{start[0], {frameImport, feedback}, start[2],
			{frameEnd, []byte{1}}}, "1 feedback rows, but 0 prediction ids"},
		"another kind": {[]frame{{'?', nil}}, "an unexpected record"},
	} {
		t.Run(name, func(t *testing.T) {
			var out bytes.Buffer
			w, err := seal.SealStream(&out, lock)
			if err != nil {
				t.Fatal(err)
			}
			f := newFrameWriter(w)
			f.text(oldBackupMagic)
			for _, x := range c.frames {
				f.write(x.kind, x.body)
			}
			if err := errors.Join(f.err, f.w.Flush(), w.Close()); err != nil {
				t.Fatal(err)
			}
			nodetest.WantError(t, RestoreTable(to.Table, &out, unlock, nil), c.says)
			wantNothing(t, to, 0)
			if to.Schema() != nil {
				t.Error("the schema stayed")
			}
		})
	}
}

// commitEdit runs f in a transaction and commits it.
func commitEdit(t testing.TB, s *fixture, f func(tx *table.Tx) error) error {
	t.Helper()
	tx, err := s.Edit(t.Context())
	must(t, err)
	defer tx.Abort()
	if err := f(tx); err != nil {
		return err
	}
	return tx.Commit()
}

// editBlocks reads each block, and passes its rows to edit and then to store.
func editBlocks(tx *table.Tx, edit func(*engine.Rows), store func(*engine.Rows) error) error {
	var rows engine.Rows
	for _, b := range tx.Blocks() {
		if err := tx.Read(b.Place, &rows); err != nil {
			return err
		}
		edit(&rows)
		if err := store(&rows); err != nil {
			return err
		}
	}
	return nil
}

// streamOf returns a table's backup stream with the given frames, which are pairs of a kind and a
// body.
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
func blockFrame(place byte, row schemas.Row, m engine.Meta) []byte {
	constant := func(out []byte, x float64) []byte {
		return binary.LittleEndian.AppendUint64(append(out, 0), math.Float64bits(x))
	}
	part := slices.Index(append(engine.Parts(), ""), m.Part)
	// No marks, no origins, one row.
	out := []byte{place, 0, 0, 1}
	out = append(constant(constant(constant(out, float64(part)), 0), 0), 0) // no times, no feedback
	for _, x := range row {
		out = constant(out, x)
	}
	return out
}

func restoreStream(s *fixture, magic string, stream []byte) error {
	r, err := BeginRestore(s.Table)
	if err != nil {
		return err
	}
	defer r.Abort()
	if err := r.read(bytes.NewReader(append([]byte(magic), stream...))); err != nil {
		return err
	}
	return r.Commit(s.Table)
}

func TestMalformedBlocksAreRefused(t *testing.T) {
	row, train := schemas.Row{1, 1, 0, 1, 1}, engine.Meta{Part: engine.Train}
	file, good := []byte(`{"file":"a","rows":1}`), blockFrame(1, row, train)
	feedback := []byte(`{"rows":0,"feedback":true}`)
	s := openFixture(t, t.TempDir())
	for i, c := range []struct {
		frames []any
		says   string
	}{
		{[]any{frameBlock, good}, "unexpected record"},
		{[]any{frameImport, file, frameRow, make([]byte, 40)}, "unexpected record"},
		{[]any{frameValue, []byte("\x07shape/0")}, "unexpected record"},
		{[]any{frameImport, file, frameBlock, good[:len(good)-1]}, "malformed"},
		{[]any{frameImport, file, frameBlock, blockFrame(0, row, train)}, "malformed"},
		{[]any{frameImport, file, frameBlock, good, frameImport, file, frameBlock, good},
			"malformed"},
		{[]any{frameImport, file, frameBlock, blockFrame(1, row, engine.Meta{})}, "does not match"},
		{[]any{frameImport, file, frameBlock, blockFrame(1, schemas.Row{1, 1, 3, 1, 1}, train)},
			"row 1 of import a does not match"},
		{[]any{frameImport, file, frameImport, file}, "has 0 rows in the backup; expected 1"},
		{[]any{frameImport, feedback, frameImport, feedback}, "more than one feedback import"},
	} {
		t.Run(fmt.Sprint(i), func(t *testing.T) {
			nodetest.WantError(t, restoreStream(s, backupMagic, streamOf(t, c.frames...)), c.says)
			wantNothing(t, s, 0)
		})
	}
}

// Restoring a backup of the first version assigns splits from the file digest, and restores which
// predictions have feedback.
func TestOldBackupIsRestored(t *testing.T) {
	row, err := nodetest.Schema(t).EncodeRow(schemas.Row{1, 1, 0, 1, 1})
	must(t, err)
	frames := []any{frameImport, []byte(`{"file":"a","sha256":"aa","time":"2026-01-02T03:04:05Z",` +
		`"rows":50,"shares":{"train":80,"validation":20}}`)}
	for range 50 {
		frames = append(frames, frameRow, row)
	}
	d := engine.FeedbackKeyOf("p")
	frames = append(frames, frameImport,
		[]byte(`{"rows":1,"shares":{"train":100},"feedback":true}`),
		frameRow, row, frameFeedbackKey, d[:], frameEnd, []byte{51})
	s := openFixture(t, t.TempDir())
	must(t, restoreStream(s, oldBackupMagic, streamOf(t, frames...)))
	sn := s.Snapshot()
	defer sn.Close()
	var rows engine.Rows
	must(t, sn.ReadBlock(sn.State().Blocks[0], &rows))
	for i, m := range rows.Meta[:50] {
		if m.Part != engine.PartOfRow(engine.DefaultShares(), "aa", i+1) ||
			m.Arrived != 1767323045 {
			t.Errorf("row %d has %+v", i+1, m)
		}
	}
	again := []ingest.Outcome{{ID: "p", Rows: []schemas.Row{{1, 1, 0, 1, 1}}}}
	wait := s.QueueOutcomes(nil, again, false, time.Now(), func(ingest.Taken) {})
	if _, err := wait(); !errors.Is(err, ingest.ErrAnswered) {
		t.Errorf("answered twice: %v", err)
	}
}

// A backup includes the stored values, except local ones.
func TestBackupLeavesOutLocalValues(t *testing.T) {
	s, to := toyTable(t, t.TempDir(), 1), openFixture(t, t.TempDir())
	must(t, commitEdit(t, s, func(tx *table.Tx) error {
		return errors.Join(tx.PutValue("a", nil), tx.PutValue(engine.LocalPrefix+"a", nil))
	}))
	var plain bytes.Buffer
	writePlainBackup(t, s, &plain)
	must(t, restoreStream(to, "", plain.Bytes()))
	if len(to.State().ValueNames("a")) != 1 ||
		len(to.State().ValueNames(engine.LocalPrefix+"a")) != 0 {
		t.Errorf("restored %q", to.State().ValueNames(""))
	}
}

// Reading a backup never panics, whatever it contains, and any data that is accepted can be read
// back.
func FuzzBackupStream(f *testing.F) {
	f.Add(streamOf(f, frameValue, []byte("\x01ab"), frameImport, []byte(`{"file":"a","rows":1}`),
		frameBlock, blockFrame(1, schemas.Row{1, 0.1, 0, 1, 1}, engine.Meta{Part: engine.Train}),
		frameEnd, []byte{1}))
	s := openFixture(f, f.TempDir())
	f.Fuzz(func(t *testing.T, stream []byte) {
		for _, magic := range []string{backupMagic, magicWithoutOrigins, oldBackupMagic} {
			r, err := BeginRestore(s.Table)
			must(t, err)
			if r.readTable(bufio.NewReader(bytes.NewReader(stream)), magic) == nil {
				must(t, editBlocks(r.tx, func(*engine.Rows) {}, r.tx.Rewrite))
				for _, b := range r.tx.Blocks() {
					if r.tx.EditImport(b.ImportID) == nil || !b.AllAssigned() {
						t.Errorf("the block at %d could not be committed", b.Place)
					}
				}
			}
			r.Abort()
		}
	})
}

// writePlainBackup writes the plaintext of a backup.
func writePlainBackup(t *testing.T, s *fixture, plain *bytes.Buffer) {
	t.Helper()
	b := NewBackup(s.Table, nil)
	defer b.Close()
	must(t, b.writePlain(t.Context(), plain, nil))
}
