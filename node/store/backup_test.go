package store

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/node/internal/nodetest"
	"choir.example/privacy/seal"
)

// fullStore returns a store with two imports and feedback between them. One import is divided into
// splits and is large enough for several backup pieces.
func fullStore(t *testing.T) *Store {
	t.Helper()
	s := toyStore(t, t.TempDir(), 0)
	if _, err := s.Import(t.Context(), strings.NewReader(nodetest.CSV(2500)),
		Source{Name: "a.csv", Shares: Shares{Train: 70, Validation: 20, Held: 10}}); err != nil {
		t.Fatal(err)
	}
	for i := range 3 {
		addExample(t, s, fmt.Sprint("prediction-", i), schemas.Row{float64(i), 1, 0, 1, 1})
	}
	importCSV(t, s, Validation, nodetest.CSV(9))
	addExample(t, s, "prediction-3", schemas.Row{3, 1, 0, 1, 0})
	return s
}

func addExample(t *testing.T, s *Store, id string, row schemas.Row) {
	t.Helper()
	if err := s.AddExample(id, row, time.Unix(1e9, 0)); err != nil {
		t.Fatal(err)
	}
}

// contents returns everything in a store as text, except the ids of imports.
func contents(t *testing.T, s *Store) string {
	t.Helper()
	var b strings.Builder
	for _, i := range s.List() {
		i.ID = ""
		// The digests of released stores were computed without these fields.
		fmt.Fprintln(&b, strings.Replace(fmt.Sprintf("%+v", i), " Waiting:0 Source: Shared:0", "",
			1))
	}
	for _, part := range Parts() {
		rows, err := s.Rows(part)
		fmt.Fprintln(&b, part, rows, err)
	}
	return b.String()
}

func backup(t *testing.T, s *Store, lock seal.Lock) []byte {
	t.Helper()
	var out bytes.Buffer
	if err := s.Backup(t.Context(), &out, lock, nil); err != nil {
		t.Fatal(err)
	}
	return out.Bytes()
}

func TestBackupBringsEverythingBack(t *testing.T) {
	s := fullStore(t)
	lock, unlock := nodetest.LockPair(t)
	var out bytes.Buffer
	var reported []int64
	err := s.Backup(t.Context(), &out, lock, func(done, rows int64) {
		reported = append(reported, done,
			rows)
	})
	if err != nil {
		t.Fatal(err)
	}
	if n := len(reported); n < 6 || reported[n-1] != 2513 || reported[n-2] != 2513 {
		t.Errorf("told %v", reported)
	}
	for _, secret := range []string{"a.csv", "income"} {
		if bytes.Contains(out.Bytes(), []byte(secret)) {
			t.Errorf("the backup says %q", secret)
		}
	}
	to := openTestStore(t, t.TempDir())
	read := int64(0)
	list, err := to.Restore(t.Context(), &out, unlock, int64(out.Len()),
		func(done, _ int64) { read = done })
	if err != nil || len(list) != 3 || read == 0 {
		t.Fatalf("%v, %v, %d bytes told", list, err, read)
	}
	want := contents(t, s)
	for range 2 {
		if got := contents(t, to); got != want || to.Schema().Digest() != s.Schema().Digest() {
			t.Errorf("restored: %.600s\nwant %.600s", got, want)
		}
		to = reopen(t, to)
	}
	if list[0].ID == s.List()[0].ID {
		t.Error("an import has the id that it had")
	}
	// The restored store behaves like the original: it recognises imported files, and predictions
	// that already have feedback.
	if err := to.AddExample("prediction-2", schemas.Row{0, 1, 0, 1, 1}, time.Now()); !errors.Is(err,
		ErrAnswered) {
		t.Errorf("feedback again: %v", err)
	}
	addExample(t, to, "prediction-9", schemas.Row{0, 1, 0, 1, 1})
	if n, err := importAs(t, to, Train, nodetest.CSV(2500), "a.csv"); n != 0 || err != nil {
		t.Errorf("the file again: %d, %v", n, err)
	}
	importCSV(t, to, Train, nodetest.CSV(11))
	wantNothing(t, reopen(t, to), 4)
}

func TestBackupUnderAPassphrase(t *testing.T) {
	s := toyStore(t, t.TempDir(), 3)
	b := backup(t, s, seal.Lock{Passphrase: "correct horse", Work: 4})
	to := openTestStore(t, t.TempDir())
	if _, err := to.Restore(t.Context(), bytes.NewReader(b),
		seal.Unlock{Passphrase: "correct horse"}, 0, nil); err != nil {
		t.Fatal(err)
	}
	wantCount(t, to, Train, 3)
}

// A backup that is truncated anywhere or has a flipped bit is rejected. The store stays empty and
// can still restore a valid backup.
func TestDamagedBackupRestoresNothing(t *testing.T) {
	lock, unlock := nodetest.LockPair(t)
	s := fullStore(t)
	importCSV(t, s, Held, nodetest.CSV(16_000)) // age encrypts in chunks of 64 KiB
	whole := backup(t, s, lock)
	to := openTestStore(t, t.TempDir())
	refuse := func(name string, b []byte, unlock seal.Unlock, says string) {
		t.Helper()
		_, err := to.Restore(t.Context(), bytes.NewReader(b), unlock, 0, nil)
		nodetest.WantError(t, err, "restore "+to.db().Path(), says, "nothing was restored")
		if err == nil || to.Schema() != nil || len(to.List()) != 0 {
			t.Fatalf("%s: %v, %d imports", name, err, len(to.List()))
		}
		wantNothing(t, to, 0)
	}
	for _, n := range []int{0, 1, 100, 300, len(whole) / 2, 65_900, 131_400, len(whole) - 17,
		len(whole) - 1} {
		refuse(fmt.Sprint("cut to ", n), whole[:n], unlock, "damaged or incomplete")
	}
	for _, at := range []int{3, 300, len(whole) / 3, len(whole) - 2} {
		b := bytes.Clone(whole)
		b[at] ^= 8
		refuse(fmt.Sprint("bit flipped at ", at), b, unlock, "the backup is")
	}
	_, stranger := nodetest.LockPair(t)
	refuse("for others", whole, stranger, "a different key or passphrase")
	refuse("not a backup", []byte(nodetest.CSV(3)), unlock, "not a backup")
	if _, err := to.Restore(t.Context(), bytes.NewReader(whole), unlock, 0, nil); err != nil {
		t.Fatal(err)
	}
	if contents(t, to) != contents(t, s) {
		t.Error("the store is another after all")
	}
}

func TestRestoreWantsAnEmptyStore(t *testing.T) {
	lock, unlock := nodetest.LockPair(t)
	b := backup(t, fullStore(t), lock)
	s := toyStore(t, t.TempDir(), 1)
	_, err := s.Restore(t.Context(), bytes.NewReader(b), unlock, 0, nil)
	nodetest.WantError(t, err, "the table already has rows", "empty store")
	wantCount(t, s, Train, 1)
	late := openTestStore(t, t.TempDir())
	if err := late.SetSchema(nodetest.Schema(t)); err != nil {
		t.Fatal(err)
	}
	begun := false
	during := &callWhenRead{bytes.NewReader(b), func() {
		if !begun {
			begun = true
			importCSV(t, late, Held, nodetest.CSV(2))
		}
	}}
	_, err = late.Restore(t.Context(), during, unlock, 0, nil)
	nodetest.WantError(t, err, "rows were added during the restore")
	wantCount(t, late, Held, 2)
	wantNothing(t, late, 1)
}

func TestInterruptedRestoreLeavesNothing(t *testing.T) {
	lock, unlock := nodetest.LockPair(t)
	b := backup(t, fullStore(t), lock)
	s := openTestStore(t, t.TempDir())
	ctx, cancel := context.WithCancel(t.Context())
	_, err := s.Restore(ctx, &cancelAfter{bytes.NewReader(b), len(b) / 2, cancel}, unlock, 0, nil)
	if !errors.Is(err, context.Canceled) {
		t.Errorf("error %v", err)
	}
	wantNothing(t, reopen(t, s), 0)
}

func TestBackupEndsWithItsContext(t *testing.T) {
	lock, _ := nodetest.LockPair(t)
	ctx, cancel := context.WithCancel(t.Context())
	err := fullStore(t).Backup(ctx, &bytes.Buffer{}, lock, func(int64, int64) { cancel() })
	if !errors.Is(err, context.Canceled) {
		t.Errorf("error %v", err)
	}
	nodetest.WantError(t,
		openTestStore(t, t.TempDir()).Backup(t.Context(), &bytes.Buffer{}, lock, nil),
		"no schema yet")
}
